using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Thrown when a write would give two rows the same key in a unique index (a unique constraint violation), or when a transaction's <c>Add</c>
/// finds a row with its key. Nothing was written. In an ASP.NET Core application with Mosaik's exception handler, the response is 409 Conflict.
/// </summary>
public sealed class DuplicateKeyException : MosaikException
{
    internal DuplicateKeyException(StoreId database, string tableName, string indexName)
        : base($"Two rows of the table '{tableName}' in the database {database:N} would have the same {indexName}, which a unique index forbids. "
            + "Nothing was written. Use another value, or change the other row in the same transaction.") =>
        (TableName, IndexName) = (tableName, indexName);

    internal DuplicateKeyException(StoreId table, string tableName)
        : base($"The table {table:N} already has a row with this key. Use another key, or replace the row with Set.") =>
        (TableName, IndexName) = (tableName, "Key");

    /// <summary>Gets the name of the table.</summary>
    public string TableName { get; }

    /// <summary>Gets the name of the index, which consists of its members, such as <c>Email</c> or <c>Tenant+Email</c>. It is <c>Key</c> for the table's key.</summary>
    public string IndexName { get; }
}
