using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>The options of one table in a <see cref="Database"/>. All other options apply to the whole database.</summary>
public sealed record TableOptions
{
    /// <summary>
    /// The serialization format of the values. If null (the default), the database's <see cref="CollectionOptions.Format"/> applies, which is
    /// usually JSON. Indexes need JSON. An existing table cannot be opened with another format.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// The name that the table had before it was first renamed, or null (the default). The table stays stored under that name, so a rename copies no rows,
    /// and releases with either name share the table. Keep the option in all later releases, also if you rename the table again.
    /// </summary>
    public string? FormerName { get; init; }

    /// <summary>A migration that fills the table, once per cluster, from an earlier table or collection. The default is null.</summary>
    public CollectionMigration? Migration { get; init; }

    /// <summary>
    /// Whether the table may start empty although a standalone table has the same name, or an undeclared table may be this table under an
    /// earlier name. The default is false: the node refuses both cases.
    /// </summary>
    public bool AllowEmptyStart { get; init; }
}
