-- The tables of the example applications.
create table orders (id serial primary key, customer text not null);
create table items (id serial primary key, order_id int not null references orders, article text not null);
