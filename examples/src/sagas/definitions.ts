/** The `SAGA_MODULE` of the `saga` function in `npm start`. The default export lists the saga definitions. */
import { expense } from './expense.ts';
import { foodOrder } from './food-order.ts';

export default [foodOrder, expense];
