-- Benchmarks P4 and P5 for PostgreSQL: the transactions as stored functions at the level read committed.
-- The program replaces the placeholders with the numbers of warehouses, of items, and of customers in a district.
drop schema if exists tpcc cascade;
create schema tpcc;

create function pick(low int, high int) returns int language sql as 'select low + floor(random() * (high - low + 1))::int';
create function skewed(mask int, low int, high int, shift int = 123) returns int language sql as
  'select ((pick(0, mask) | pick(low, high)) + shift) % (high - low + 1) + low';
create function remote(home int) returns int language sql as 'select (home + pick(0, :warehouses - 2)) % :warehouses + 1';
create function filler(low int, high int) returns text language sql as 'select left(repeat(md5(random()::text), 16), pick(low, high))';
create function last_name(n int) returns text language plpgsql as $$
declare s text[] := '{BAR,OUGHT,ABLE,PRI,PRES,ESE,ANTI,CALLY,ATION,EING}';
begin return s[n / 100 + 1] || s[n / 10 % 10 + 1] || s[n % 10 + 1]; end $$;

create table items as select i, pick(1, 10000) image, filler(14, 24) title, pick(100, 10000) * 0.01 price, filler(26, 50) info from generate_series(1, :items) i;
create table warehouses as select w, filler(6, 10) title, filler(45, 75) address, pick(0, 2000) * 0.0001 tax, 100.00 * :customers ytd
  from generate_series(1, :warehouses) w;
create table districts as select w, d, filler(6, 10) title, filler(45, 75) address, pick(0, 2000) * 0.0001 tax, 10.00 * :customers ytd, :customers + 1 next_order
  from warehouses, generate_series(1, 10) d;
create table stock as select w, i, pick(10, 100) quantity, filler(240, 240) district_info, 0 ytd, 0 order_count, 0 remote_count, filler(26, 50) info from warehouses, items;
create table customers as select w, d, c, filler(8, 16) collate "C" given, 'OE' middle,
  last_name(case when c <= :customers / 3 then c - 1 else skewed(255, 0, :customers / 3 - 1, 50) end) collate "C" surname,
  filler(45, 75) address, filler(16, 16) phone, now() since, case when random() < 0.1 then 'BC' else 'GC' end credit, 50000.00 credit_limit, pick(0, 5000) * 0.0001 discount,
  -10.00 balance, 10.00 ytd_payment, 1 payment_count, 0 delivery_count, filler(300, 500) info from districts, generate_series(1, :customers) c;
create table history as select w cw, d cd, c, w, d, now() paid, 10.00 amount, filler(12, 24) info from customers;
create table orders as select w, d, c o, c * 1013 % :customers + 1 c, now() entered, case when c <= :customers * 7 / 10 then pick(1, 10) end carrier,
  pick(5, 15) line_count, true all_local from customers;
create table new_orders as select w, d, o from orders where carrier is null;
create table order_lines as select w, d, o, n, pick(1, :items) i, w supplier, case when carrier is not null then now() end delivered, 5 quantity,
  case when carrier is not null then 0 else pick(1, 999999) * 0.01 end amount, filler(24, 24) district_info from orders, generate_series(1, line_count) n;
alter table items add primary key (i);
alter table warehouses add primary key (w);
alter table districts add primary key (w, d);
alter table stock add primary key (w, i);
alter table customers add primary key (w, d, c);
alter table orders add primary key (w, d, o);
alter table new_orders add primary key (w, d, o);
alter table order_lines add primary key (w, d, o, n);
create index on customers (w, d, surname, given);
create index on orders (w, d, c, o);

create function choose(_w int, _d int) returns int language plpgsql as $$
declare wanted text; ids int[];
begin
  if random() >= 0.6 then return skewed(1023, 1, :customers); end if;
  wanted := last_name(skewed(255, 0, :customers / 3 - 1));
  ids := array(select c from customers where (w, d, surname) = (_w, _d, wanted) order by given);
  return ids[(cardinality(ids) + 1) / 2];
end $$;

-- Returns the total price, or null for the one order in a hundred that must roll back.
create function new_order(_w int, _d int) returns numeric language plpgsql as $$
declare _c int := skewed(1023, 1, :customers); lines int := pick(5, 15); _n int := 0; total numeric := 0;
  _o int; w_tax numeric; d_tax numeric; rebate numeric; cost numeric; label text; l record;
begin
  select tax into w_tax from warehouses where w = _w;
  select discount into rebate from customers where (w, d, c) = (_w, _d, _c);
  update districts set next_order = next_order + 1 where (w, d) = (_w, _d) returning next_order - 1, tax into _o, d_tax;
  insert into orders values (_w, _d, _o, _c, now(), null, lines, true);
  insert into new_orders values (_w, _d, _o);
  -- The items are sorted, so that two orders cannot deadlock.
  for l in select skewed(8191, 1, :items) item, pick(1, 10) pieces, case when random() < 0.01 then remote(_w) else _w end supplier
    from generate_series(1, lines) order by 1, 3 loop
    select price * l.pieces into cost from items where i = l.item;
    update stock set quantity = quantity - l.pieces + case when quantity - l.pieces >= 10 then 0 else 91 end, ytd = ytd + l.pieces, order_count = order_count + 1,
      remote_count = remote_count + (l.supplier <> _w)::int
      where (w, i) = (l.supplier, l.item) returning substr(district_info, _d * 24 - 23, 24) into label;
    if l.supplier <> _w then update orders set all_local = false where (w, d, o) = (_w, _d, _o); end if;
    _n := _n + 1;
    total := total + cost;
    insert into order_lines values (_w, _d, _o, _n, l.item, l.supplier, null, l.pieces, cost, label);
  end loop;
  if random() < 0.01 then raise no_data_found; end if;
  return total * (1 - rebate) * (1 + w_tax + d_tax);
exception when no_data_found then return null;
end $$;

create function payment(_w int, _d int) returns void language plpgsql as $$
declare _amount numeric := pick(100, 500000) * 0.01; is_remote bool := random() < 0.15; _cw int := case when is_remote then remote(_w) else _w end;
  _cd int := case when is_remote then pick(1, 10) else _d end; _c int := choose(_cw, _cd); w_title text; d_title text;
begin
  update warehouses set ytd = ytd + _amount where w = _w returning title into w_title;
  update districts set ytd = ytd + _amount where (w, d) = (_w, _d) returning title into d_title;
  update customers set balance = balance - _amount, ytd_payment = ytd_payment + _amount, payment_count = payment_count + 1,
    info = case when credit = 'BC' then left(concat_ws(' ', _c, _cd, _cw, _d, _w, _amount, info), 500) else info end where (w, d, c) = (_cw, _cd, _c);
  insert into history values (_cw, _cd, _c, _w, _d, now(), _amount, w_title || '    ' || d_title);
end $$;

create function delivery(_w int) returns void language plpgsql as $$
declare _carrier int := pick(1, 10); _o int; _c int; total numeric;
begin
  for _d in 1..10 loop
    select o into _o from new_orders where (w, d) = (_w, _d) order by o limit 1 for update;
    continue when not found;
    delete from new_orders where (w, d, o) = (_w, _d, _o);
    update orders set carrier = _carrier where (w, d, o) = (_w, _d, _o) returning c into _c;
    with changed as (update order_lines set delivered = now() where (w, d, o) = (_w, _d, _o) returning amount) select sum(amount) into total from changed;
    update customers set balance = balance + total, delivery_count = delivery_count + 1 where (w, d, c) = (_w, _d, _c);
  end loop;
end $$;

create function order_status(_w int, _d int) returns void language plpgsql as $$
declare _c int := choose(_w, _d); _o int;
begin
  perform balance from customers where (w, d, c) = (_w, _d, _c);
  select o into _o from orders where (w, d, c) = (_w, _d, _c) order by o desc limit 1;
  perform * from order_lines where (w, d, o) = (_w, _d, _o);
end $$;

create function stock_level(_w int, _d int) returns int language plpgsql as $$
declare threshold int := pick(10, 20); _o int := (select next_order from districts where (w, d) = (_w, _d));
begin
  return (select count(*) from stock
    where w = _w and quantity < threshold and i = any(array(select i from order_lines where (w, d) = (_w, _d) and o between _o - 20 and _o - 1)));
end $$;

create function mix() returns text language plpgsql as $$
declare roll int := pick(0, 99); home int := pick(1, :warehouses); district int := pick(1, 10);
begin
  if roll < 45 then return case when new_order(home, district) is null then 'rolled back' else 'ordered' end;
  elsif roll < 88 then perform payment(home, district); return 'paid';
  elsif roll < 92 then perform delivery(home); return 'delivered';
  elsif roll < 96 then perform order_status(home, district);
  else perform stock_level(home, district);
  end if;
  return 'read';
end $$;

-- The twelve consistency conditions (clause 3.3.2), and the stock. A condition whose rows are missing is null, and counts as violated.
create view conditions (name, holds) as
with order_facts as (
  select * from orders
    left join (select w, d, o, true is_open from new_orders) opened using (w, d, o)
    left join (select w, d, o, count(*) lines, count(delivered) delivered_lines, coalesce(sum(amount) filter (where delivered is not null), 0) delivered_amount
      from order_lines group by w, d, o) lined using (w, d, o)
), district_facts as (
  select * from districts
    left join (select w, d, max(o) last_order, count(*) order_count, sum(line_count) line_count from orders group by w, d) ordered using (w, d)
    left join (select w, d, min(o) first_open, max(o) last_open, count(*) open_count from new_orders group by w, d) opened using (w, d)
    left join (select w, d, count(*) lines from order_lines group by w, d) lined using (w, d)
    left join (select w, d, sum(amount) paid from history group by w, d) payments using (w, d)
    left join (select w, d, sum(delivery_count) deliveries from customers group by w, d) delivered using (w, d)
), customer_facts as (
  select balance, ytd_payment, bought, paid from customers
    left join (select w, d, c, sum(delivered_amount) bought from order_facts group by w, d, c) purchases using (w, d, c)
    left join (select cw w, cd d, c, sum(amount) paid from history group by cw, cd, c) payments using (w, d, c)
)
select '1', ytd = (select sum(ytd) from districts where w = warehouses.w) from warehouses
union select '2', next_order - 1 = last_order and coalesce(last_open, last_order) = last_order from district_facts
union select '3', open_count is null or last_open - first_open + 1 = open_count from district_facts
union select '4', line_count = lines from district_facts
union select '5', (carrier is null) = (is_open is not null) from order_facts
union select '6', line_count = lines from order_facts
union select '7', delivered_lines = case when carrier is null then 0 else lines end from order_facts
union select '8', ytd = (select sum(amount) from history where w = warehouses.w) from warehouses
union select '9', ytd = paid from district_facts
union select '10', balance = bought - paid from customer_facts
union select '11', order_count - coalesce(open_count, 0) = :customers * 7 / 10 + deliveries from district_facts
union select '12', balance + ytd_payment = bought from customer_facts
union select 'stock', ytd = coalesce(sold, 0) from stock
  left join (select supplier w, i, sum(quantity) sold from order_lines where o > :customers group by supplier, i) sales using (w, i);
