-- The tables of the sql components in PostgreSQL, for a user who may not make them.
create table if not exists understudy_fence (adapter text primary key, number bigint not null, node text not null);
create table if not exists understudy_done (id char(64) primary key, at timestamptz not null default now(), result text);
create index if not exists understudy_done_at on understudy_done (at);
create table if not exists understudy_marked (id char(64) primary key, at timestamptz not null default now(), token text not null);
create index if not exists understudy_marked_at on understudy_marked (at);
-- In MySQL and MariaDB:
--   create table understudy_fence (adapter varchar(255) character set utf8mb4 collate utf8mb4_bin primary key, number bigint not null,
--     node varchar(255) character set utf8mb4 collate utf8mb4_bin not null) engine=InnoDB;
--   create table understudy_done (id char(64) character set ascii collate ascii_bin primary key,
--     at timestamp not null default current_timestamp, result longtext character set utf8mb4, index (at)) engine=InnoDB;
--   create table understudy_marked (id char(64) character set ascii collate ascii_bin primary key,
--     at timestamp not null default current_timestamp, token varchar(32) character set ascii not null, index (at)) engine=InnoDB;
-- grant select, insert, update, delete on understudy_fence, understudy_done, understudy_marked to ...;
