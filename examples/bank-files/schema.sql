create table bookings (
    reference    text primary key,
    booked       date not null,
    counterparty text not null,
    amount       numeric not null,
    currency     char(3) not null,
    file         text not null
);
