using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>The outbox's tables are in the databases and migrations of applications, so every release must use the same ones.</summary>
public sealed class OutboxSchemaTests
{
    [Fact]
    public void The_tables_keep_their_columns_keys_and_indexes()
    {
        using var db = new OutboxOnlyContext();
        var tables = db.GetService<IDesignTimeModel>().Model.GetRelationalModel().Tables;
        Assert.Equal(
            [
                "MosaikOutbox: CreatedAt Int64, Id Guid, Job Byte[], Position Int64, Queue String(100)",
                "key Position", "unique index Id", "index Queue Position",
                "MosaikOutboxCursors: Queue String(100), Source Guid, Token Int64",
                "key Queue",
            ],
            tables.SelectMany(Describe));

        static string[] Describe(ITable table) =>
        [
            $"{table.Name}: {string.Join(", ", table.Columns.Select(DescribeColumn).Order(StringComparer.Ordinal))}",
            .. table.UniqueConstraints.Select(static key => $"key {Join(key.Columns)}"),
            .. table.Indexes.Select(static index => $"{(index.IsUnique ? "unique " : "")}index {Join(index.Columns)}"),
        ];

        static string DescribeColumn(IColumn column) =>
            $"{column.Name} {column.PropertyMappings[0].Property.ClrType.Name}{(column.MaxLength is { } length ? $"({length})" : "")}{(column.IsNullable ? "?" : "")}";

        static string Join(IEnumerable<IColumn> columns) => string.Join(' ', columns.Select(static column => column.Name));
    }

    private sealed class OutboxOnlyContext : DbContext
    {
        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) => optionsBuilder.UseSqlite();

        protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.AddMosaikOutbox();
    }
}
