-- Run this and `npx --no effectively-once migrate` before the first start.
create table orders (id serial primary key, customer text not null, cents int not null, is_paid boolean not null default false);
create table receipts (order_id int not null);
