using System.Buffers.Binary;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Publishes short hashes of facts in this node's peer entry, such as "this node declares the table orders" (docs/protocol/databases.md#marks).
/// Other collections announce such facts by joining a group, but the tables of a database have no group of their own. Thread-safe.
/// </summary>
internal sealed class PeerMarks(GroupsContext context)
{
    private const int MaxMarks = 256;

    private static readonly TicketClass Class = (TicketClass)UniqueId.Hash("mosaik.net/database/marks/1"u8);

    private readonly Lock _lock = new();
    private readonly List<UniqueId> _facts = []; // a fact occurs once for each holder

    /// <summary>The fact that a node declares a table in a database. It is the family that a standalone table of that name would have.</summary>
    public static UniqueId GetFamily(string table, UniqueId? secret) => GroupDefinition.GetCollectionFamily(GroupKey.FromName(StoreId.From(table), secret));

    /// <summary>Adds facts. If there are too many, those of migrations are published first.</summary>
    public void Add(UniqueId[] facts, bool isMigration)
    {
        lock (_lock)
        {
            Publish(isMigration ? facts.Concat(_facts) : _facts.Concat(facts)); // throws if the peer entry is full
            _facts.InsertRange(isMigration ? 0 : _facts.Count, facts);
        }
    }

    public void Remove(params UniqueId[] facts)
    {
        lock (_lock)
        {
            Array.ForEach(facts, fact => _facts.Remove(fact));
            if (!context.Definitions.IsStopped)
                Publish(_facts);
        }
    }

    public bool Contains(UniqueId fact)
    {
        lock (_lock)
            return _facts.Contains(fact);
    }

    public IEnumerable<PeerId?> FindPeers(UniqueId fact) => context.Discovery.Driver.State.SignedEntries
        .Where(peer => peer.Key != context.LocalId && peer.Value.Entry.TicketsOf(Class).Any(ticket => HasMark(ticket.Data.Span, fact)))
        .Select(static peer => (PeerId?)peer.Key).Order();

    private static bool HasMark(ReadOnlySpan<byte> marks, UniqueId fact)
    {
        for (var i = 0; i < MaxMarks && BinaryPrimitives.TryReadUInt32BigEndian(marks[(i * sizeof(uint))..], out var mark); i++)
        {
            if (mark == BinaryPrimitives.ReadUInt32BigEndian(fact.AsSpan()))
                return true;
        }

        return false;
    }

    private void Publish(IEnumerable<UniqueId> facts)
    {
        byte[] marks = [.. facts.Distinct().Take(MaxMarks).SelectMany(static fact => fact.AsSpan()[..sizeof(uint)].ToArray())];
        _ = marks.Length == 0 ? context.Discovery.RemoveTicketsOf(Class) : context.Discovery.ReplaceTicket(new Ticket(Class, marks));
    }
}
