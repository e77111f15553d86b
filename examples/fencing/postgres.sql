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
  newest      understudy_fence;
begin
  if term = '' then
    return; -- a node without an election has none
  end if;
  -- The row is raised before it is shared. Two transactions that shared it and then tried to raise it would deadlock.
  if not exists (select from understudy_fence f
                 where f.adapter = for_adapter and (f.number, f.node collate "C") >= (mine_number, mine_node)) then
    insert into understudy_fence as f values (for_adapter, mine_number, mine_node)
      on conflict (adapter) do update set number = excluded.number, node = excluded.node
      where (f.number, f.node collate "C") < (excluded.number, excluded.node collate "C");
  end if;
  select * into strict newest from understudy_fence f where f.adapter = for_adapter for share;
  if (newest.number, newest.node) is distinct from (mine_number, mine_node) then
    raise exception 'fenced off: term %:% has written here, and this is term %', newest.number, newest.node, term using errcode = 'UF001';
  end if;
end $$;

-- Where the messages of the example go.
create table if not exists orders (
  message_id text primary key,
  term       text not null,
  content    text not null
);
