using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Raft.Cluster;

// Bonds and in-flight messages.
internal sealed partial class RaftCluster
{
    private readonly SortedDictionary<(string From, string To), Queue<byte[]>> _links = [];
    private readonly HashSet<(string, string)> _cut = [];
    private readonly Dictionary<(string From, string To), (Term Term, ulong End)> _sent = [];

    /// <summary>Decides whether a bond is congested. Entries are then not queued, and the peer must catch up later.</summary>
    public Func<string, string, bool>? SkipsEntries { get; set; }

    /// <summary>Links with something to deliver, in a fixed order.</summary>
    public IReadOnlyList<(string From, string To)> PendingLinks =>
        [.. _links.Where(l => l.Value.Count > 0 && !_cut.Contains(l.Key)).Select(l => l.Key)];

    /// <summary>Messages delivered so far.</summary>
    public long Delivered { get; private set; }

    public int InFlight(string from, string to) => _links.TryGetValue((from, to), out var queue) ? queue.Count : 0;

    public bool AreBonded(ClusterNode a, ClusterNode b) => _links.ContainsKey((a.Name, b.Name));

    /// <summary>
    /// Creates a bond. In the same turn, <paramref name="b"/> may first receive a last message from the previous process of
    /// <paramref name="a"/>.
    /// </summary>
    public void Bond(string a, string b, ClusterEvent? lastMessage = null)
    {
        var one = this[a];
        var other = this[b];
        if (one == other || AreBonded(one, other))
            return;
        _links.Add((a, b), new Queue<byte[]>());
        _links.Add((b, a), new Queue<byte[]>());
        var isExtended = !one.IsPlain && !other.IsPlain;
        NotifyBondUp(one, other, isExtended);
        if (lastMessage is { } message)
            Turn(other, message, BondUpEvent(other, one, isExtended));
        else
            NotifyBondUp(other, one, isExtended);
    }

    /// <summary>Bonds every pair of the named nodes, or of all nodes if none are named.</summary>
    public void Mesh(params string[] names)
    {
        var all = names.Length > 0 ? names : [.. _nodes.Keys];
        foreach (var a in all)
        {
            foreach (var b in all)
                Bond(a, b);
        }
    }

    /// <summary>Closes a bond on both sides and drops its in-flight messages.</summary>
    public void Unbond(string a, string b, ClusterNode? departed = null)
    {
        if (!RemoveLink(a, b))
            return;
        NotifyBondDown(this[a], this[b], departed == this[b]);
        NotifyBondDown(this[b], this[a], departed == this[a]);
    }

    /// <summary>All bonds of a node close on both sides.</summary>
    public void Isolate(string name)
    {
        foreach (var other in _nodes.Keys.Where(o => o != name).ToArray())
            Unbond(name, other);
    }

    /// <summary>Blocks a link without closing its bond. Messages stay queued.</summary>
    public void Cut(string a, string b)
    {
        _cut.Add((a, b));
        _cut.Add((b, a));
    }

    /// <summary>Unblocks a link, so that its queued messages can be delivered.</summary>
    public void Uncut(string a, string b)
    {
        _cut.Remove((a, b));
        _cut.Remove((b, a));
    }

    /// <summary>Delivers the next messages of a link, even if the link is blocked.</summary>
    public void Deliver(string from, string to, int count = int.MaxValue)
    {
        while (count-- > 0 && DequeueEvent(from, to) is { } next)
            Turn(this[to], next);
    }

    /// <summary>Dequeues the next message of a link as an event for a turn. Returns null if there is none.</summary>
    public ClusterEvent? DequeueEvent(string from, string to)
    {
        if (!_links.TryGetValue((from, to), out var queue) || !queue.TryDequeue(out var message))
            return null;
        var sender = this[from];
        Delivered++;
        return new ClusterEvent(new ClusterInput(InputKind.Message) { From = sender, Message = message }, n =>
        {
            // The driver reuses the buffer of a message that is not retained. Overwriting the buffer exposes any slice that the core has kept.
            var buffer = RaftWire.IsRetained(message, n.RetainsMessages) ? null : message.ToArray();
            n.Core.Receive(sender.Peer, buffer ?? message, n.Now, n.Effects);
            buffer.AsSpan().Fill(0xff);
        });
    }

    /// <summary>Reports that the first bytes of a message have arrived, while the rest is in flight.</summary>
    public void DeliverPartial(string from, string to)
    {
        var sender = this[from];
        Turn(this[to], new ClusterEvent(new ClusterInput(InputKind.Bytes) { Description = $"bytes of {from}", From = sender },
            n => n.Core.OnBytesReceived(sender.Peer, n.Now, n.Effects)));
    }

    /// <summary>Delivers messages, one per link at a time, until none are in flight.</summary>
    public void DeliverAll()
    {
        const int MaxMessages = 1_000_000;
        for (var i = 0; i < MaxMessages; i++)
        {
            var loaded = PendingLinks;
            if (loaded.Count == 0)
                return;
            foreach ((var from, var to) in loaded)
                Deliver(from, to, 1);
        }

        throw new ClusterException($"Messages never end:\n{this}");
    }

    /// <summary>Drops the queued messages of a link.</summary>
    public void Drop(string from, string to)
    {
        if (_links.TryGetValue((from, to), out var queue))
            queue.Clear();
    }

    /// <summary>Removes and returns the queued messages of a link.</summary>
    public byte[][] Take(string from, string to)
    {
        byte[][] messages = [.. _links[(from, to)]];
        _links[(from, to)].Clear();
        return messages;
    }

    /// <summary>Returns the newest queued message of a link.</summary>
    public byte[]? Last(string from, string to) => _links[(from, to)].LastOrDefault();

    /// <summary>Queues a message that the test has crafted.</summary>
    public void Inject(string from, string to, byte[] message) => _links[(from, to)].Enqueue(message);

    private static GroupMember MemberIdOf(ClusterNode peer, bool isExtended) =>
        isExtended ? peer.Member : new GroupMember(peer.Peer, Incarnation.None);

    private void NotifyBondUp(ClusterNode node, ClusterNode peer, bool isExtended) => Turn(node, BondUpEvent(node, peer, isExtended));

    private ClusterEvent BondUpEvent(ClusterNode node, ClusterNode peer, bool isExtended) => new(
        new ClusterInput(InputKind.BondUp) { Description = $"bond {peer.Name}", From = peer },
        _ => node.BondUp(
            MemberIdOf(peer, isExtended),
            isExtended,
            peer.Settings.IsVoter,
            peer.Settings.IsDurable ? BondTraits.Durable : BondTraits.None,
            peer.Core.Profile));

    private void NotifyBondDown(ClusterNode node, ClusterNode peer, bool hasDeparted) => Turn(node, new ClusterEvent(
        new ClusterInput(InputKind.BondDown) { Description = $"lost {peer.Name}", From = peer, HasDeparted = hasDeparted },
        n =>
        {
            n.Core.OnBondDown(peer.Peer, hasDeparted, n.Now, n.Effects);
            n.BondDown(peer.Peer);
        }));

    private bool RemoveLink(string a, string b)
    {
        if (!_links.Remove((a, b)))
            return false;
        _links.Remove((b, a));
        _sent.Remove((a, b));
        _sent.Remove((b, a));
        _cut.Remove((a, b));
        _cut.Remove((b, a));
        return true;
    }

    // A Rust member terminates its group if, during catch-up, it finds a gap in the entries that a leader sends in one term.
    private void CheckContiguous(ClusterNode leader, ClusterNode member, byte[] message)
    {
        if ((RaftMessageKind)message[0] != RaftMessageKind.AppendEntries || !AppendEntries.TryRead(message, false, out var entries))
            return;
        var link = (leader.Name, member.Name);
        if (_sent.TryGetValue(link, out var sent) && sent.Term == entries.Term && sent.End != entries.Previous.Index.Value)
            throw new ClusterException($"{member}\nis plain, and {leader.Name} leaves a hole between {sent.End} and {entries.Previous.Index}.");
        _sent[link] = (entries.Term, entries.EndIndex.Value);
    }

    private void Execute(ClusterNode node)
    {
        var effects = node.Effects;
        node.Divergences.AddRange(effects.Divergences);
        node.Events.AddRange(effects.Events);
        var (frame, message) = ((SharedFrame?)null, Array.Empty<byte>());
        foreach (var outgoing in effects.Frames)
        {
            PeerId[] receivers = [.. node.Bonds.Where(b => outgoing.IsAddressedTo(b.Key)).Select(static b => b.Value)];
            if (receivers.Length == 0)
                continue;

            // The observer recognizes a frame with several destinations by its array.
            if (outgoing.Frame != frame)
                (frame, message) = (outgoing.Frame, outgoing.Frame.Payload[1..].ToArray());
            Observer?.Sent(node, outgoing.IsBroadcast ? null : receivers[0], message);
            foreach (var other in Nodes)
            {
                var isExtended = !node.IsPlain && !other.IsPlain;
                var isSkipped = outgoing.Kind.MayBeDropped(isExtended) && SkipsEntries?.Invoke(node.Name, other.Name) == true;
                if (isSkipped || !receivers.Contains(other.Peer)
                    || !_links.TryGetValue((node.Name, other.Name), out var queue))
                    continue;
                if (!isExtended)
                    CheckContiguous(node, other, message);
                queue.Enqueue(message);
            }
        }

        foreach (var done in effects.CommandCompletions)
        {
            node.Commands.Add((ulong)done.Token, done);
            _ledger.Completed(node, done);
        }

        foreach (var done in effects.QueryCompletions)
        {
            node.Queries.Add((ulong)done.Token, done);
            _ledger.Answered(node, done);
        }

        node.Termination ??= effects.TerminationReason;
        (PeerId Peer, CloseCode Code)[] closes = [.. effects.BondsToClose
            .Where(c => node.Bonds.ContainsKey(c.Bond)).Select(c => (node.Bonds[c.Bond], c.Code))];
        node.Closes.AddRange(closes);
        effects.Clear();
        foreach ((var peer, _) in closes)
        {
            if (_byPeer.TryGetValue(peer, out var other))
                Unbond(node.Name, other.Name);
        }
    }
}
