create table orders (id int primary key);
create publication orders for table orders;
select pg_create_logical_replication_slot(current_database(), 'pgoutput');
