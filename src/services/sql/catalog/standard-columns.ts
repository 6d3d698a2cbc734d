/** The columns of the information schema, in the order of PostgreSQL's manual. columns.ts reads the notation. */
export const standardColumns: Readonly<Record<string, string>> = {
  'information_schema.character_sets': `character_set_catalog character_set_schema character_set_name
    character_repertoire form_of_use default_collate_catalog default_collate_schema default_collate_name`,
  'information_schema.check_constraints': `constraint_catalog constraint_schema constraint_name check_clause`,
  'information_schema.collations': `collation_catalog collation_schema collation_name pad_attribute`,
  'information_schema.column_privileges': `grantor grantee table_catalog table_schema table_name column_name
    privilege_type is_grantable`,
  'information_schema.columns': `table_catalog table_schema table_name column_name ordinal_position:i column_default
    is_nullable data_type character_maximum_length:i character_octet_length:i numeric_precision:i
    numeric_precision_radix:i numeric_scale:i datetime_precision:i interval_type interval_precision:i
    character_set_catalog character_set_schema character_set_name collation_catalog collation_schema collation_name
    domain_catalog domain_schema domain_name udt_catalog udt_schema udt_name scope_catalog scope_schema scope_name
    maximum_cardinality:i dtd_identifier is_self_referencing is_identity identity_generation identity_start
    identity_increment identity_maximum identity_minimum identity_cycle is_generated generation_expression
    is_updatable`,
  'information_schema.constraint_column_usage': `table_catalog table_schema table_name column_name constraint_catalog
    constraint_schema constraint_name`,
  'information_schema.constraint_table_usage': `table_catalog table_schema table_name constraint_catalog
    constraint_schema constraint_name`,
  'information_schema.domains': `domain_catalog domain_schema domain_name data_type character_maximum_length:i
    character_octet_length:i character_set_catalog character_set_schema character_set_name collation_catalog
    collation_schema collation_name numeric_precision:i numeric_precision_radix:i numeric_scale:i datetime_precision:i
    interval_type interval_precision:i domain_default udt_catalog udt_schema udt_name scope_catalog scope_schema
    scope_name maximum_cardinality:i dtd_identifier`,
  'information_schema.element_types': `object_catalog object_schema object_name object_type collection_type_identifier
    data_type character_maximum_length:i character_octet_length:i character_set_catalog character_set_schema
    character_set_name collation_catalog collation_schema collation_name numeric_precision:i numeric_precision_radix:i
    numeric_scale:i datetime_precision:i interval_type interval_precision:i domain_default udt_catalog udt_schema
    udt_name scope_catalog scope_schema scope_name maximum_cardinality:i dtd_identifier`,
  'information_schema.enabled_roles': `role_name`,
  'information_schema.foreign_tables': `foreign_table_catalog foreign_table_schema foreign_table_name
    foreign_server_catalog foreign_server_name`,
  'information_schema.information_schema_catalog_name': `catalog_name`,
  'information_schema.key_column_usage': `constraint_catalog constraint_schema constraint_name table_catalog
    table_schema table_name column_name ordinal_position:i position_in_unique_constraint:i`,
  'information_schema.parameters': `specific_catalog specific_schema specific_name ordinal_position:i parameter_mode
    is_result as_locator parameter_name data_type character_maximum_length:i character_octet_length:i
    character_set_catalog character_set_schema character_set_name collation_catalog collation_schema collation_name
    numeric_precision:i numeric_precision_radix:i numeric_scale:i datetime_precision:i interval_type
    interval_precision:i udt_catalog udt_schema udt_name scope_catalog scope_schema scope_name maximum_cardinality:i
    dtd_identifier parameter_default`,
  'information_schema.referential_constraints': `constraint_catalog constraint_schema constraint_name
    unique_constraint_catalog unique_constraint_schema unique_constraint_name match_option update_rule delete_rule`,
  'information_schema.role_column_grants': `grantor grantee table_catalog table_schema table_name column_name
    privilege_type is_grantable`,
  'information_schema.role_table_grants': `grantor grantee table_catalog table_schema table_name privilege_type
    is_grantable with_hierarchy`,
  'information_schema.routines': `specific_catalog specific_schema specific_name routine_catalog routine_schema
    routine_name routine_type module_catalog module_schema module_name udt_catalog udt_schema udt_name data_type
    character_maximum_length:i character_octet_length:i character_set_catalog character_set_schema character_set_name
    collation_catalog collation_schema collation_name numeric_precision:i numeric_precision_radix:i numeric_scale:i
    datetime_precision:i interval_type interval_precision:i type_udt_catalog type_udt_schema type_udt_name scope_catalog
    scope_schema scope_name maximum_cardinality:i dtd_identifier routine_body routine_definition external_name
    external_language parameter_style is_deterministic sql_data_access is_null_call sql_path schema_level_routine
    max_dynamic_result_sets:i is_user_defined_cast is_implicitly_invocable security_type to_sql_specific_catalog
    to_sql_specific_schema to_sql_specific_name as_locator created:z last_altered:z new_savepoint_level is_udt_dependent
    result_cast_from_data_type result_cast_as_locator result_cast_char_max_length:i result_cast_char_octet_length:i
    result_cast_char_set_catalog result_cast_char_set_schema result_cast_char_set_name result_cast_collation_catalog
    result_cast_collation_schema result_cast_collation_name result_cast_numeric_precision:i
    result_cast_numeric_precision_radix:i result_cast_numeric_scale:i result_cast_datetime_precision:i
    result_cast_interval_type result_cast_interval_precision:i result_cast_type_udt_catalog result_cast_type_udt_schema
    result_cast_type_udt_name result_cast_scope_catalog result_cast_scope_schema result_cast_scope_name
    result_cast_maximum_cardinality:i result_cast_dtd_identifier`,
  'information_schema.schemata': `catalog_name schema_name schema_owner default_character_set_catalog
    default_character_set_schema default_character_set_name sql_path`,
  'information_schema.sequences': `sequence_catalog sequence_schema sequence_name data_type numeric_precision:i
    numeric_precision_radix:i numeric_scale:i start_value minimum_value maximum_value increment cycle_option`,
  'information_schema.table_constraints': `constraint_catalog constraint_schema constraint_name table_catalog
    table_schema table_name constraint_type is_deferrable initially_deferred enforced nulls_distinct`,
  'information_schema.table_privileges': `grantor grantee table_catalog table_schema table_name privilege_type
    is_grantable with_hierarchy`,
  'information_schema.tables': `table_catalog table_schema table_name table_type self_referencing_column_name
    reference_generation user_defined_type_catalog user_defined_type_schema user_defined_type_name is_insertable_into
    is_typed commit_action`,
  'information_schema.triggers': `trigger_catalog trigger_schema trigger_name event_manipulation event_object_catalog
    event_object_schema event_object_table action_order:i action_condition action_statement action_orientation
    action_timing action_reference_old_table action_reference_new_table action_reference_old_row
    action_reference_new_row created:z`,
  'information_schema.view_column_usage': `view_catalog view_schema view_name table_catalog table_schema table_name
    column_name`,
  'information_schema.view_table_usage': `view_catalog view_schema view_name table_catalog table_schema table_name`,
  'information_schema.views': `table_catalog table_schema table_name view_definition check_option is_updatable
    is_insertable_into is_trigger_updatable is_trigger_deletable is_trigger_insertable_into`,
};
