/** The columns of the system catalogs and views, in the order of PostgreSQL's manual. columns.ts reads the notation. */
export const systemColumns: Readonly<Record<string, string>> = {
  pg_aggregate: `aggfnoid aggkind aggnumdirectargs:i aggtransfn aggfinalfn aggcombinefn aggserialfn aggdeserialfn
    aggmtransfn aggminvtransfn aggmfinalfn aggfinalextra:b aggmfinalextra:b aggfinalmodify aggmfinalmodify aggsortop:o
    aggtranstype:o aggtransspace:i aggmtranstype:o aggmtransspace:i agginitval aggminitval`,
  pg_am: `oid:o amname amhandler amtype`,
  pg_amop: `oid:o amopfamily:o amoplefttype:o amoprighttype:o amopstrategy:i amoppurpose amopopr:o amopmethod:o
    amopsortfamily:o`,
  pg_amproc: `oid:o amprocfamily:o amproclefttype:o amprocrighttype:o amprocnum:i amproc`,
  pg_attrdef: `oid:o adrelid:o adnum:i adbin`,
  pg_attribute: `attrelid:o attname atttypid:o attstattarget:i attlen:i attnum:i attndims:i attcacheoff:i atttypmod:i
    attbyval:b attalign attstorage attcompression attnotnull:b atthasdef:b atthasmissing:b attidentity attgenerated
    attisdropped:b attislocal:b attinhcount:i attcollation:o attacl:t[] attoptions:t[] attfdwoptions:t[] attmissingval`,
  pg_auth_members: `roleid:o member:o grantor:o admin_option:b`,
  pg_available_extensions: `name default_version installed_version comment`,
  pg_cast: `oid:o castsource:o casttarget:o castfunc:o castcontext castmethod`,
  pg_class: `oid:o relname relnamespace:o reltype:o reloftype:o relowner:o relam:o relfilenode:o reltablespace:o
    relpages:i reltuples:f relallvisible:i reltoastrelid:o relhasindex:b relisshared:b relpersistence relkind relnatts:i
    relchecks:i relhasrules:b relhastriggers:b relhassubclass:b relrowsecurity:b relforcerowsecurity:b relispopulated:b
    relreplident relispartition:b relrewrite:o relfrozenxid:i relminmxid:i relacl:t[] reloptions:t[] relpartbound`,
  pg_collation: `oid:o collname collnamespace:o collowner:o collprovider collisdeterministic:b collencoding:i
    collcollate collctype colliculocale collversion`,
  pg_constraint: `oid:o conname connamespace:o contype condeferrable:b condeferred:b convalidated:b conrelid:o
    contypid:o conindid:o conparentid:o confrelid:o confupdtype confdeltype confmatchtype conislocal:b coninhcount:i
    connoinherit:b conkey:i[] confkey:i[] conpfeqop:o[] conppeqop:o[] conffeqop:o[] confdelsetcols:i[] conexclop:o[]
    conbin`,
  pg_conversion: `oid:o conname connamespace:o conowner:o conforencoding:i contoencoding:i conproc condefault:b`,
  pg_database: `oid:o datname datdba:o encoding:i datlocprovider datistemplate:b datallowconn:b datconnlimit:i
    datfrozenxid:i datminmxid:i dattablespace:o datcollate datctype daticulocale datcollversion datacl:t[]
    datlastsysoid:i`,
  pg_db_role_setting: `setdatabase:o setrole:o setconfig:t[]`,
  pg_default_acl: `oid:o defaclrole:o defaclnamespace:o defaclobjtype defaclacl:t[]`,
  pg_depend: `classid:o objid:o objsubid:i refclassid:o refobjid:o refobjsubid:i deptype`,
  pg_description: `objoid:o classoid:o objsubid:i description`,
  pg_enum: `oid:o enumtypid:o enumsortorder:f enumlabel`,
  pg_event_trigger: `oid:o evtname evtevent evtowner:o evtfoid:o evtenabled evttags:t[]`,
  pg_extension: `oid:o extname extowner:o extnamespace:o extrelocatable:b extversion extconfig:o[] extcondition:t[]`,
  pg_foreign_data_wrapper: `oid:o fdwname fdwowner:o fdwhandler:o fdwvalidator:o fdwacl:t[] fdwoptions:t[]`,
  pg_foreign_server: `oid:o srvname srvowner:o srvfdw:o srvtype srvversion srvacl:t[] srvoptions:t[]`,
  pg_foreign_table: `ftrelid:o ftserver:o ftoptions:t[]`,
  pg_group: `groname grosysid:o grolist:o[]`,
  pg_index: `indexrelid:o indrelid:o indnatts:i indnkeyatts:i indisunique:b indnullsnotdistinct:b indisprimary:b
    indisexclusion:b indimmediate:b indisclustered:b indisvalid:b indcheckxmin:b indisready:b indislive:b
    indisreplident:b indkey:i[] indcollation:o[] indclass:o[] indoption:i[] indexprs indpred`,
  pg_indexes: `schemaname tablename indexname tablespace indexdef`,
  pg_inherits: `inhrelid:o inhparent:o inhseqno:i inhdetachpending:b`,
  pg_init_privs: `objoid:o classoid:o objsubid:i privtype initprivs:t[]`,
  pg_language: `oid:o lanname lanowner:o lanispl:b lanpltrusted:b lanplcallfoid:o laninline:o lanvalidator:o
    lanacl:t[]`,
  pg_matviews: `schemaname matviewname matviewowner tablespace hasindexes:b ispopulated:b definition`,
  pg_namespace: `oid:o nspname nspowner:o nspacl:t[]`,
  pg_opclass: `oid:o opcmethod:o opcname opcnamespace:o opcowner:o opcfamily:o opcintype:o opcdefault:b opckeytype:o`,
  pg_operator: `oid:o oprname oprnamespace:o oprowner:o oprkind oprcanmerge:b oprcanhash:b oprleft:o oprright:o
    oprresult:o oprcom:o oprnegate:o oprcode oprrest oprjoin`,
  pg_opfamily: `oid:o opfmethod:o opfname opfnamespace:o opfowner:o`,
  pg_partitioned_table: `partrelid:o partstrat partnatts:i partdefid:o partattrs:i[] partclass:o[] partcollation:o[]
    partexprs`,
  pg_policies: `schemaname tablename policyname permissive roles:t[] cmd qual with_check`,
  pg_policy: `oid:o polname polrelid:o polcmd polpermissive:b polroles:o[] polqual polwithcheck`,
  pg_proc: `oid:o proname pronamespace:o proowner:o prolang:o procost:f prorows:f provariadic:o prosupport prokind
    prosecdef:b proleakproof:b proisstrict:b proretset:b provolatile proparallel pronargs:i pronargdefaults:i
    prorettype:o proargtypes:o[] proallargtypes:o[] proargmodes:t[] proargnames:t[] proargdefaults protrftypes:o[]
    prosrc probin prosqlbody proconfig:t[] proacl:t[]`,
  pg_publication: `oid:o pubname pubowner:o puballtables:b pubinsert:b pubupdate:b pubdelete:b pubtruncate:b
    pubviaroot:b`,
  pg_publication_rel: `oid:o prpubid:o prrelid:o prqual prattrs:i[]`,
  pg_publication_tables: `pubname schemaname tablename attnames:t[] rowfilter`,
  pg_range: `rngtypid:o rngsubtype:o rngmultitypid:o rngcollation:o rngsubopc:o rngcanonical rngsubdiff`,
  pg_rewrite: `oid:o rulename ev_class:o ev_type ev_enabled is_instead:b ev_qual ev_action`,
  pg_roles: `rolname rolsuper:b rolinherit:b rolcreaterole:b rolcreatedb:b rolcanlogin:b rolreplication:b rolconnlimit:i
    rolpassword rolvaliduntil:z rolbypassrls:b rolconfig:t[] oid:o`,
  pg_rules: `schemaname tablename rulename definition`,
  pg_seclabel: `objoid:o classoid:o objsubid:i provider label`,
  pg_sequence: `seqrelid:o seqtypid:o seqstart:l seqincrement:l seqmax:l seqmin:l seqcache:l seqcycle:b`,
  pg_sequences: `schemaname sequencename sequenceowner data_type start_value:l min_value:l max_value:l increment_by:l
    cycle:b cache_size:l last_value:l`,
  pg_settings: `name setting unit category short_desc extra_desc context vartype source min_val max_val enumvals:t[]
    boot_val reset_val sourcefile sourceline:i pending_restart:b`,
  pg_shdepend: `dbid:o classid:o objid:o objsubid:i refclassid:o refobjid:o deptype`,
  pg_shdescription: `objoid:o classoid:o description`,
  pg_shseclabel: `objoid:o classoid:o provider label`,
  pg_stat_all_indexes: `relid:o indexrelid:o schemaname relname indexrelname idx_scan:l idx_tup_read:l idx_tup_fetch:l`,
  pg_stat_all_tables: `relid:o schemaname relname seq_scan:l seq_tup_read:l idx_scan:l idx_tup_fetch:l n_tup_ins:l
    n_tup_upd:l n_tup_del:l n_tup_hot_upd:l n_live_tup:l n_dead_tup:l n_mod_since_analyze:l n_ins_since_vacuum:l
    last_vacuum:z last_autovacuum:z last_analyze:z last_autoanalyze:z vacuum_count:l autovacuum_count:l analyze_count:l
    autoanalyze_count:l`,
  pg_stat_user_indexes: `relid:o indexrelid:o schemaname relname indexrelname idx_scan:l idx_tup_read:l
    idx_tup_fetch:l`,
  pg_stat_user_tables: `relid:o schemaname relname seq_scan:l seq_tup_read:l idx_scan:l idx_tup_fetch:l n_tup_ins:l
    n_tup_upd:l n_tup_del:l n_tup_hot_upd:l n_live_tup:l n_dead_tup:l n_mod_since_analyze:l n_ins_since_vacuum:l
    last_vacuum:z last_autovacuum:z last_analyze:z last_autoanalyze:z vacuum_count:l autovacuum_count:l analyze_count:l
    autoanalyze_count:l`,
  pg_statio_all_tables: `relid:o schemaname relname heap_blks_read:l heap_blks_hit:l idx_blks_read:l idx_blks_hit:l
    toast_blks_read:l toast_blks_hit:l tidx_blks_read:l tidx_blks_hit:l`,
  pg_statio_user_tables: `relid:o schemaname relname heap_blks_read:l heap_blks_hit:l idx_blks_read:l idx_blks_hit:l
    toast_blks_read:l toast_blks_hit:l tidx_blks_read:l tidx_blks_hit:l`,
  pg_statistic_ext: `oid:o stxrelid:o stxname stxnamespace:o stxowner:o stxstattarget:i stxkeys:i[] stxkind:t[]
    stxexprs`,
  pg_stats: `schemaname tablename attname inherited:b null_frac:f avg_width:i n_distinct:f most_common_vals
    most_common_freqs:f[] histogram_bounds correlation:f most_common_elems most_common_elem_freqs:f[]
    elem_count_histogram:f[]`,
  pg_subscription: `oid:o subdbid:o subskiplsn subname subowner:o subenabled:b subbinary:b substream:b subtwophasestate
    subdisableonerr:b subconninfo subslotname subsynccommit subpublications:t[]`,
  pg_subscription_rel: `srsubid:o srrelid:o srsubstate srsublsn`,
  pg_tables: `schemaname tablename tableowner tablespace hasindexes:b hasrules:b hastriggers:b rowsecurity:b`,
  pg_tablespace: `oid:o spcname spcowner:o spcacl:t[] spcoptions:t[]`,
  pg_timezone_names: `name abbrev utc_offset is_dst:b`,
  pg_transform: `oid:o trftype:o trflang:o trffromsql trftosql`,
  pg_trigger: `oid:o tgrelid:o tgparentid:o tgname tgfoid:o tgtype:i tgenabled tgisinternal:b tgconstrrelid:o
    tgconstrindid:o tgconstraint:o tgdeferrable:b tginitdeferred:b tgnargs:i tgattr:i[] tgargs tgqual tgoldtable
    tgnewtable`,
  pg_ts_config: `oid:o cfgname cfgnamespace:o cfgowner:o cfgparser:o`,
  pg_ts_config_map: `mapcfg:o maptokentype:i mapseqno:i mapdict:o`,
  pg_ts_dict: `oid:o dictname dictnamespace:o dictowner:o dicttemplate:o dictinitoption`,
  pg_ts_parser: `oid:o prsname prsnamespace:o prsstart prstoken prsend prsheadline prslextype`,
  pg_ts_template: `oid:o tmplname tmplnamespace:o tmplinit tmpllexize`,
  pg_type: `oid:o typname typnamespace:o typowner:o typlen:i typbyval:b typtype typcategory typispreferred:b
    typisdefined:b typdelim typrelid:o typsubscript typelem:o typarray:o typinput typoutput typreceive typsend typmodin
    typmodout typanalyze typalign typstorage typnotnull:b typbasetype:o typtypmod:i typndims:i typcollation:o
    typdefaultbin typdefault typacl:t[]`,
  pg_user: `usename usesysid:o usecreatedb:b usesuper:b userepl:b usebypassrls:b passwd valuntil:z useconfig:t[]`,
  pg_user_mapping: `oid:o umuser:o umserver:o umoptions:t[]`,
  pg_user_mappings: `umid:o srvid:o srvname umuser:o usename umoptions:t[]`,
  pg_views: `schemaname viewname viewowner definition`,
};
