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

    /// <summary>A migration that fills the table, once per cluster, from an earlier table or collection. The default is null.</summary>
    public CollectionMigration? Migration { get; init; }

    /// <summary>
    /// Whether the table may start empty although a standalone table has the same name, or an undeclared table has rows of the same types.
    /// The default is false.
    /// </summary>
    public bool AllowEmptyStart { get; init; }
}
