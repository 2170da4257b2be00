using System.Linq.Expressions;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

// The lambdas of these overloads also receive the row's key.
public sealed partial class DatabaseSchema
{
    /// <summary>Declares a secondary index on a member of a table's keys or JSON values. The cluster builds the index online and maintains it.</summary>
    /// <typeparam name="TKey">The type of the table's keys.</typeparam>
    /// <typeparam name="TValue">The type of the table's values.</typeparam>
    /// <typeparam name="T1">The type of the member. For a strongly typed id in the key, name the id's own member.</typeparam>
    /// <param name="table">The table.</param>
    /// <param name="member">The path to a stored member, such as <c>(key, value) => key.Customer</c>.</param>
    /// <param name="ignoreAsciiCase">Whether strings are equal if they differ only in the case of the letters A to Z.</param>
    /// <returns>The index. Store it in a property of the database.</returns>
    /// <exception cref="MosaikConfigurationException">A member cannot be indexed, or belongs to a value that is not JSON.</exception>
    public TableIndex<T1, TKey, TValue> Index<TKey, TValue, T1>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> member, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, member)));

    /// <summary>Declares a composite index on two members of the keys or values, which orders rows by each member in turn.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public TableIndex<(T1, T2), TKey, TValue> Index<TKey, TValue, T1, T2>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> first, Expression<Func<TKey, TValue, T2>> second, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, first), Resolve(table, second)));

    /// <summary>Declares a composite index on three members of the keys or values, which orders rows by each member in turn.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public TableIndex<(T1, T2, T3), TKey, TValue> Index<TKey, TValue, T1, T2, T3>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> first, Expression<Func<TKey, TValue, T2>> second,
        Expression<Func<TKey, TValue, T3>> third, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third)));

    /// <summary>Declares a composite index on four members of the keys or values, which orders rows by each member in turn.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public TableIndex<(T1, T2, T3, T4), TKey, TValue> Index<TKey, TValue, T1, T2, T3, T4>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> first, Expression<Func<TKey, TValue, T2>> second,
        Expression<Func<TKey, TValue, T3>> third, Expression<Func<TKey, TValue, T4>> fourth, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third), Resolve(table, fourth)));

    /// <summary>Declares a unique index (unique constraint) on a member of the keys or values. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public UniqueIndex<T1, TKey, TValue> UniqueIndex<TKey, TValue, T1>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> member, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, member)));

    /// <summary>Declares a unique index (unique constraint) on two members of the keys or values. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public UniqueIndex<(T1, T2), TKey, TValue> UniqueIndex<TKey, TValue, T1, T2>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> first, Expression<Func<TKey, TValue, T2>> second, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, first), Resolve(table, second)));

    /// <summary>Declares a unique index (unique constraint) on three members of the keys or values. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public UniqueIndex<(T1, T2, T3), TKey, TValue> UniqueIndex<TKey, TValue, T1, T2, T3>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> first, Expression<Func<TKey, TValue, T2>> second,
        Expression<Func<TKey, TValue, T3>> third, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third)));

    /// <summary>Declares a unique index (unique constraint) on four members of the keys or values. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TKey, TValue, T1}}, bool)"/>
    public UniqueIndex<(T1, T2, T3, T4), TKey, TValue> UniqueIndex<TKey, TValue, T1, T2, T3, T4>(
        Table<TKey, TValue> table, Expression<Func<TKey, TValue, T1>> first, Expression<Func<TKey, TValue, T2>> second,
        Expression<Func<TKey, TValue, T3>> third, Expression<Func<TKey, TValue, T4>> fourth, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third), Resolve(table, fourth)));

    private IndexMemberBinding Resolve<TKey, TValue, TMember>(Table<TKey, TValue> table, Expression<Func<TKey, TValue, TMember>> member)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(member);
        return KeyMemberResolver.ReadsKey(member)
            ? new KeyMemberResolver(Layout.Create(("key", LayoutUse.Key, PostcardSerializer.Default.GetConverter<TKey>())), member).Resolve()
            : ResolveInValue<TKey, TValue, TMember>(table, member);
    }
}
