using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.ValueGeneration;
using Row = System.Collections.Generic.Dictionary<string, object>;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Inserts the outbox's rows with SQL. <c>SaveChanges</c> would also save the application's entities, and would run the application's
/// overrides and auditing interceptors on these rows.
/// </summary>
internal static class RowInserter
{
    // SQL Server accepts 2,100 parameters in a statement.
    private const int MaxRowsPerStatement = 100;

    public static void Insert(DbContext db, DbSet<Row> table, IEnumerable<Row> rows)
    {
        foreach (var chunk in rows.Chunk(MaxRowsPerStatement))
        {
            var (sql, parameters) = CreateStatement(db, table, chunk);
            db.Database.ExecuteSqlRaw(sql, parameters);
        }
    }

    public static async Task InsertAsync(DbContext db, DbSet<Row> table, IEnumerable<Row> rows, CancellationToken cancellationToken)
    {
        foreach (var chunk in rows.Chunk(MaxRowsPerStatement))
        {
            var (sql, parameters) = CreateStatement(db, table, chunk);
            await db.Database.ExecuteSqlRawAsync(sql, parameters, cancellationToken).ConfigureAwait(false);
        }
    }

    private static (string Sql, List<DbParameter> Parameters) CreateStatement(DbContext db, DbSet<Row> table, Row[] rows)
    {
        var dialect = db.GetService<ISqlGenerationHelper>();
        var mapping = table.EntityType.GetTableMappings().First();
        List<(IColumnMapping Column, Func<Row, object?> GetValue)> columns = [];
        foreach (var column in mapping.ColumnMappings)
        {
            if (FindValueSource(db, table, column.Property, rows[0]) is { } getValue)
                columns.Add((column, getValue));
        }

        using var command = db.Database.GetDbConnection().CreateCommand();
        List<DbParameter> parameters = [];
        List<string> tuples = [];
        foreach (var row in rows)
        {
            List<string> placeholders = [];
            foreach (var (column, getValue) in columns)
            {
                var name = FormattableString.Invariant($"p{parameters.Count}");
                parameters.Add(column.TypeMapping.CreateParameter(command, dialect.GenerateParameterName(name), getValue(row), nullable: false));
                placeholders.Add(dialect.GenerateParameterNamePlaceholder(name));
            }

            tuples.Add($"({string.Join(", ", placeholders)})");
        }

        var names = string.Join(", ", columns.Select(entry => dialect.DelimitIdentifier(entry.Column.Column.Name)));
        return ($"INSERT INTO {dialect.DelimitIdentifier(mapping.Table.Name, mapping.Table.Schema)} ({names}) VALUES {string.Join(", ", tuples)}", parameters);
    }

    /// <summary>Returns null if the database fills the column. Conventions of the model may add columns, or generate keys with HiLo.</summary>
    private static Func<Row, object?>? FindValueSource(DbContext db, DbSet<Row> table, IProperty property, Row sample)
    {
        if (sample.ContainsKey(property.Name))
            return row => row[property.Name];
        if (property.IsKey() || property.GetValueGeneratorFactory() is not null)
        {
            return db.GetService<IValueGeneratorSelector>().TrySelect(property, table.EntityType, out var generator) && generator is { GeneratesTemporaryValues: false }
                ? row => generator.Next(table.Entry(row))
                : null;
        }

        if (property.IsNullable || property.ValueGenerated != ValueGenerated.Never)
            return null;
        var defaultValue = property.ClrType.IsValueType ? Activator.CreateInstance(Nullable.GetUnderlyingType(property.ClrType) ?? property.ClrType) : null;
        return _ => property.ClrType == typeof(string) ? "" : defaultValue;
    }
}
