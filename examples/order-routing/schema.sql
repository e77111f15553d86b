create table picks (
    order_id bigint primary key,
    article  text not null,
    quantity integer not null,
    total    numeric not null
);
