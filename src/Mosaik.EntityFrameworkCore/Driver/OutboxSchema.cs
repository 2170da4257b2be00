using System.Buffers.Binary;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// The two tables of an outbox: the pending jobs (rows), and one cursor per queue, which holds the outbox's id (<c>Source</c>) and
/// identifies the last acknowledged batch (<c>Token</c>). Their entities are property bags, because lazy-loading proxies and compiled
/// models cannot use internal classes. Applications have these names in their migrations, so the names must not change.
/// </summary>
internal static class OutboxSchema
{
    public const string Position = nameof(Position), Id = nameof(Id), Queue = nameof(Queue), Job = nameof(Job);
    public const string Source = nameof(Source), Token = nameof(Token);

    private const string RowsTable = "MosaikOutbox", CursorsTable = "MosaikOutboxCursors";
    private const string CreatedAt = nameof(CreatedAt), CreatedAtUnixMs = nameof(CreatedAtUnixMs);
    private const int MaxQueueAddressLength = 100;

    public static void Configure(ModelBuilder model)
    {
        var rows = model.SharedTypeEntity<Dictionary<string, object>>(RowsTable);
        rows.IndexerProperty<long>(Position).ValueGeneratedOnAdd();
        rows.IndexerProperty<Guid>(Id);
        rows.IndexerProperty<string>(Queue).HasMaxLength(MaxQueueAddressLength).IsRequired();
        rows.IndexerProperty<long>(CreatedAt);
        rows.IndexerProperty<byte[]>(Job).IsRequired();
        rows.HasKey(Position);
        rows.HasIndex(Id).IsUnique();
        rows.HasIndex(Queue, Position);

        var cursors = model.SharedTypeEntity<Dictionary<string, object>>(CursorsTable);
        cursors.IndexerProperty<string>(Queue).HasMaxLength(MaxQueueAddressLength);
        cursors.IndexerProperty<Guid>(Source);
        cursors.IndexerProperty<long>(Token);
        cursors.HasKey(Queue);
    }

    /// <summary>
    /// Renames the property <c>CreatedAt</c>, into which auditing code would write a <see cref="DateTime"/>. The method runs after all naming
    /// conventions and keeps the column's name, so that an application needs no migration.
    /// </summary>
    public static void RenameTimeProperty(IMutableModel model)
    {
        if (model.FindEntityType(RowsTable) is not { } rows || rows.FindProperty(CreatedAt) is not { } original || original.IsIndex() || original.IsKey())
            return;
        var renamed = rows.AddIndexerProperty(CreatedAtUnixMs, typeof(long));
        foreach (var annotation in original.GetAnnotations())
            renamed.SetAnnotation(annotation.Name, annotation.Value);
        renamed.SetColumnName(original.GetColumnName());
        rows.RemoveProperty(original);
    }

    /// <summary>Returns the name of the property with a row's creation time. A compiled model may have the original name.</summary>
    public static string GetTimeProperty(DbContext context) => GetRows(context).EntityType.FindProperty(CreatedAtUnixMs)?.Name ?? CreatedAt;

    public static bool IsRow(IEntityType type) => type.Name == RowsTable;

    // A filter that the application applies to all entity types, such as for tenants, must not hide jobs from the forwarder.
    public static IQueryable<Dictionary<string, object>> QueryRows(DbContext context) => GetRows(context).IgnoreQueryFilters();

    /// <exception cref="InvalidOperationException">The context's model has no outbox.</exception>
    public static DbSet<Dictionary<string, object>> GetRows(DbContext context) => context.Model.FindEntityType(RowsTable) is not null
        ? context.Set<Dictionary<string, object>>(RowsTable)
        : throw new InvalidOperationException(
            $"The model of {context.GetType().Name} has no outbox. Call modelBuilder.AddMosaikOutbox() in OnModelCreating, and add a migration.");

    public static DbSet<Dictionary<string, object>> GetCursors(DbContext context) => context.Set<Dictionary<string, object>>(CursorsTable);

    public static Guid ToGuid(UInt128 id)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128LittleEndian(bytes, id);
        return new Guid(bytes);
    }

    public static UInt128 FromGuid(Guid id) => BinaryPrimitives.ReadUInt128LittleEndian(id.ToByteArray());
}
