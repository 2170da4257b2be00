using Mosaik.Collections;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;

namespace Mosaik.Cli.Collections;

/// <summary>
/// Opens a collection whose types are known only at run time. A chain of visitors turns the run-time types into generic type arguments, one
/// argument per visitor.
/// </summary>
internal sealed record CollectionOpener(NetworkCollections Collections, string Name, CollectionOptions Options, ulong QueueCapacity)
{
    /// <summary>The key prefix that selects the table rows to read, or null to read all rows.</summary>
    public string? Prefix { get; init; }

    /// <summary>The name or id of the index through which table rows are read, or null to read them in key order.</summary>
    public string? Index { get; init; }

    /// <summary>The leading members of the <see cref="Index"/> that select the rows, or null to read all rows.</summary>
    public string? Match { get; init; }

    /// <summary>Receives warnings.</summary>
    public TextWriter Errors { get; init; } = TextWriter.Null;

    /// <summary>The time to live of a table row written by <c>mosaik table set</c>.</summary>
    public RowLifetime Lifetime { get; init; }

    /// <summary>The database that contains the table, or null for a collection with its own group.</summary>
    public RawDatabase? Database { get; init; }

    public TextCollection Open(CollectionShape shape) => shape.Types switch
    {
        [var key, var value] => key.Accept(new MapKeyVisitor(this, value, shape.Kind is TableKind)),
        [var priority, var key, var value] => priority.Accept(new QueuePriorityVisitor(this, key, value)),
        var types => types[0].Accept(new ElementVisitor(this, shape.Kind.Name)),
    };

    private sealed record MapKeyVisitor(CollectionOpener Opener, TextType Value, bool IsTable) : ITextTypeVisitor
    {
        public TextCollection Visit<T>(TextType<T> type)
            where T : notnull => Value.Accept(new MapValueVisitor<T>(Opener, type, IsTable));
    }

    private sealed record MapValueVisitor<TKey>(CollectionOpener Opener, TextType<TKey> Key, bool IsTable) : ITextTypeVisitor
        where TKey : notnull
    {
        public TextCollection Visit<T>(TextType<T> type)
            where T : notnull => IsTable
            ? new TextTableAdapter<TKey, T>(
                Opener.Database?.OpenTable<TKey, T>(Opener.Name, Opener.Options.Format) ?? Opener.Collections.Table<TKey, T>(Opener.Name, Opener.Options), Key, type, Opener)
            : new TextMap<TKey, T>(Opener.Collections.Map<TKey, T>(Opener.Name, Opener.Options), Key, type);
    }

    private sealed record QueuePriorityVisitor(CollectionOpener Opener, TextType Key, TextType Value) : ITextTypeVisitor
    {
        public TextCollection Visit<T>(TextType<T> type)
            where T : notnull => Key.Accept(new QueueKeyVisitor<T>(Opener, type, Value));
    }

    private sealed record QueueKeyVisitor<TPriority>(CollectionOpener Opener, TextType<TPriority> Priority, TextType Value) : ITextTypeVisitor
        where TPriority : notnull
    {
        public TextCollection Visit<T>(TextType<T> type)
            where T : notnull => Value.Accept(new QueueValueVisitor<TPriority, T>(Opener, Priority, type));
    }

    private sealed record QueueValueVisitor<TPriority, TKey>(CollectionOpener Opener, TextType<TPriority> Priority, TextType<TKey> Key) : ITextTypeVisitor
        where TPriority : notnull
        where TKey : notnull
    {
        public TextCollection Visit<T>(TextType<T> type)
            where T : notnull => new TextQueue<TPriority, TKey, T>(
            Opener.Collections.PriorityQueue<TPriority, TKey, T>(Opener.Name, Opener.QueueCapacity, Opener.Options), Priority, Key, type);
    }

    private sealed record ElementVisitor(CollectionOpener Opener, string Kind) : ITextTypeVisitor
    {
        public TextCollection Visit<T>(TextType<T> type)
            where T : notnull
        {
            var (collections, name, options) = (Opener.Collections, Opener.Name, Opener.Options);
            return Kind switch
            {
                "set" => new TextSet<T>(collections.Set<T>(name, options), type),
                "vec" => new TextVec<T>(collections.Vec<T>(name, options), type),
                "register" => new TextValue<T>(collections.Register<T>(name, options), type),
                _ => new TextValue<T>(collections.Once<T>(name, options), type),
            };
        }
    }
}
