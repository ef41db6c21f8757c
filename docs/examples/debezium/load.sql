-- Places ten orders a second for 40 s, from when Debezium has connected.
do $$ begin
    while not (select active from pg_replication_slots where slot_name = current_database()) loop
        perform pg_sleep(0.1);
        commit;
    end loop;
    for id in 1..400 loop
        insert into orders values (id);
        commit;
        perform pg_sleep(0.1);
    end loop;
end $$;
