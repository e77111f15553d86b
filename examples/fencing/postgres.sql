-- What keeps an old master out of a PostgreSQL database: run this once, in the schema that the messages go to.

-- The newest term that has written, for each adapter.
create table if not exists understudy_fence (
  adapter text primary key,
  number  bigint not null,
  node    text not null
);

-- understudy_enter lets a transaction go on if no newer term has been here, and keeps newer ones waiting until it ends.
-- Call it first in each transaction that writes. It fails with SQLSTATE UF001 if a newer term has been here.
--
-- A term is number:node; numbers are compared first, then nodes, byte by byte. Transactions of one term share the lock
-- on the row, so they do not wait for each other. A newer term has to change the row, so it waits for them; whoever
-- of the older term comes after that finds another term in the row.
create or replace function understudy_enter(for_adapter text, term text) returns void language plpgsql as $$
declare
  mine_number bigint := nullif(split_part(term, ':', 1), '')::bigint;
  mine_node   text   := substr(term, strpos(term, ':') + 1);
  newest      text;
begin
  if term = '' then
    return; -- a node without an election has none
  end if;
  for attempt in 1..2 loop
    perform from understudy_fence f
      where f.adapter = for_adapter and f.number = mine_number and f.node = mine_node for share;
    if found then
      return;
    end if;
    insert into understudy_fence as f values (for_adapter, mine_number, mine_node)
      on conflict (adapter) do update set number = excluded.number, node = excluded.node
      where (f.number, f.node collate "C") < (excluded.number, excluded.node collate "C");
    if found then
      return;
    end if;
    -- A newer term is here, or another transaction of ours has put this one here in the meantime.
  end loop;
  select f.number || ':' || f.node into newest from understudy_fence f where f.adapter = for_adapter;
  raise exception 'fenced off: term % has written here, and this is term %', newest, term using errcode = 'UF001';
end $$;

-- Where the messages of the example go.
create table if not exists orders (
  message_id text primary key,
  term       text not null,
  content    text not null
);
