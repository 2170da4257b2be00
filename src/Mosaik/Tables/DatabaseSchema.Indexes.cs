using System.Linq.Expressions;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

// Each kind of index has overloads for one to four members, because an expression tree cannot contain a tuple literal.
public sealed partial class DatabaseSchema
{
    /// <summary>Declares a secondary index on a member of a table's JSON values. The cluster builds the index online and maintains it.</summary>
    /// <typeparam name="TKey">The type of the table's keys.</typeparam>
    /// <typeparam name="TValue">The type of the table's values.</typeparam>
    /// <typeparam name="T1">A string, integer, decimal, Boolean, enum, Guid, date, time, byte array or strongly typed id, which may be nullable.</typeparam>
    /// <param name="table">The table.</param>
    /// <param name="member">The path to a stored member, such as <c>o => o.Address.City</c>.</param>
    /// <param name="ignoreAsciiCase">Whether strings are equal if they differ only in the case of the letters A to Z.</param>
    /// <returns>The index. Store it in a property of the database.</returns>
    /// <exception cref="MosaikConfigurationException">The table does not use JSON, or a member cannot be indexed.</exception>
    public TableIndex<T1, TKey, TValue> Index<TKey, TValue, T1>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> member, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, member)));

    /// <summary>Declares a composite index on two members, which orders rows by each member in turn.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public TableIndex<(T1, T2), TKey, TValue> Index<TKey, TValue, T1, T2>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> first, Expression<Func<TValue, T2>> second, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, first), Resolve(table, second)));

    /// <summary>Declares a composite index on three members, which orders rows by each member in turn.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public TableIndex<(T1, T2, T3), TKey, TValue> Index<TKey, TValue, T1, T2, T3>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> first, Expression<Func<TValue, T2>> second,
        Expression<Func<TValue, T3>> third, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third)));

    /// <summary>Declares a composite index on four members, which orders rows by each member in turn.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public TableIndex<(T1, T2, T3, T4), TKey, TValue> Index<TKey, TValue, T1, T2, T3, T4>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> first, Expression<Func<TValue, T2>> second,
        Expression<Func<TValue, T3>> third, Expression<Func<TValue, T4>> fourth, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: false, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third), Resolve(table, fourth)));

    /// <summary>Declares a unique index (unique constraint) on a member. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public UniqueIndex<T1, TKey, TValue> UniqueIndex<TKey, TValue, T1>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> member, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, member)));

    /// <summary>Declares a unique index (unique constraint) on the combination of two members. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public UniqueIndex<(T1, T2), TKey, TValue> UniqueIndex<TKey, TValue, T1, T2>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> first, Expression<Func<TValue, T2>> second, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, first), Resolve(table, second)));

    /// <summary>Declares a unique index (unique constraint) on the combination of three members. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public UniqueIndex<(T1, T2, T3), TKey, TValue> UniqueIndex<TKey, TValue, T1, T2, T3>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> first, Expression<Func<TValue, T2>> second,
        Expression<Func<TValue, T3>> third, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third)));

    /// <summary>Declares a unique index (unique constraint) on the combination of four members. Rows with a null member are exempt.</summary>
    /// <inheritdoc cref="Index{TKey, TValue, T1}(Table{TKey, TValue}, Expression{Func{TValue, T1}}, bool)"/>
    public UniqueIndex<(T1, T2, T3, T4), TKey, TValue> UniqueIndex<TKey, TValue, T1, T2, T3, T4>(
        Table<TKey, TValue> table, Expression<Func<TValue, T1>> first, Expression<Func<TValue, T2>> second,
        Expression<Func<TValue, T3>> third, Expression<Func<TValue, T4>> fourth, bool ignoreAsciiCase = false)
        where TKey : notnull =>
        new(this, table, DeclareIndex(table, isUnique: true, ignoreAsciiCase, Resolve(table, first), Resolve(table, second), Resolve(table, third), Resolve(table, fourth)));

    private IndexMemberBinding Resolve<TKey, TValue, TMember>(Table<TKey, TValue> table, Expression<Func<TValue, TMember>> member)
        where TKey : notnull => ResolveInValue<TKey, TValue, TMember>(table, member);

    private IndexMemberBinding ResolveInValue<TKey, TValue, TMember>(Table<TKey, TValue> table, LambdaExpression member)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(member);
        var (name, format) = (GetView(table).Name, table.Codec.ValueCodec.Format);
        return format.GetCodec<TValue>() is JsonDatumCodec<TValue> { UnderlyingReadContract: { } contract }
            ? new IndexMemberResolver(contract, member).Resolve<TMember>()
            : throw IndexMemberResolver.Refuse(member, $"the table \"{name}\" uses the format {format.Name}", "Store the table as JSON, which is the default");
    }

    private IndexBinding<TValue> DeclareIndex<TKey, TValue>(Table<TKey, TValue> table, bool isUnique, bool ignoreAsciiCase, params IndexMemberBinding[] members)
        where TKey : notnull
    {
        members = ignoreAsciiCase ? Array.ConvertAll(members, static member => member.IgnoringCase()) : members;
        var index = new IndexBinding<TValue>(GetView(table).TableId, isUnique, members, table.Codec.ValueCodec);
        OptionCheck.Require(
            !ignoreAsciiCase || Array.Exists(members, static member => member.Member.IgnoresCase), nameof(ignoreAsciiCase),
            $"must be false for the index {index.Name}, because it has no string member");
        OptionCheck.Require(
            index.Definition.Encoded.Length <= IndexDefinition.MaxEncodedBytes, nameof(members),
            $"of the index {index.Name} must have at most 64 KiB of names and defaults. Index an integer instead of a very large enum");
        index.CheckQueries();
        AddIndex(table, index);
        table.Codec.Indexes = [.. table.Codec.Indexes, index];
        return index;
    }
}
