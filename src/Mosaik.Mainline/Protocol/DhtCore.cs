using System.Buffers.Binary;
using System.Net;
using Mosaik.Quic;

namespace Mosaik.Mainline.Protocol;

/// <summary>A Mainline DHT node (BEP 5, 42, 43, 44). It looks up and publishes mutable items and, in server mode, answers queries.</summary>
/// <remarks>
/// <para>This class does no I/O. The caller passes in datagrams and the time, and drains <see cref="Outgoing"/>. Callbacks deliver
/// results.</para> <para>A response must match the query's endpoint and transaction id. Messages over 2,048 bytes are ignored.</para>
/// </remarks>
internal sealed partial class DhtCore
{
    private const int MaxCached = 256;

    private static readonly byte[] Version = [(byte)'M', (byte)'S', 0, 1];
    private static readonly TimeSpan TendInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan SearchInterval = TimeSpan.FromMinutes(1); // while no node is known
    private static readonly TimeSpan QuietAfter = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CachedFor = TimeSpan.FromMinutes(5);

    private readonly DhtSettings _settings;
    private readonly RandomSource _random;
    private readonly ItemStore _store;
    private readonly AddressVotes _votes = new();
    private readonly Dictionary<uint, Request> _requests = [];
    private readonly Queue<(uint Transaction, TimeSpan Due)> _timeouts = [];
    private readonly List<Lookup> _running = [];
    private readonly Queue<Lookup> _waiting = [];
    private readonly Queue<IPEndPoint> _pings = [];
    private readonly Dictionary<NodeId, (Lookup Lookup, TimeSpan EndedAt)> _ended = [];
    private readonly Dictionary<NodeId, Publication> _publishing = [];
    private RoutingTable _table;
    private uint _transaction;
    private double _allowance;
    private TimeSpan _allowedAt;
    private TimeSpan _tendAt;
    private TimeSpan _refreshAt;

    public DhtCore(DhtSettings settings, RandomSource random, TimeSpan now)
    {
        _settings = settings;
        _random = random;
        _store = new ItemStore(random);
        _table = new RoutingTable(NodeId.Draw(random));
        _transaction = (uint)random.NextUInt64();
        _allowance = settings.MaxQueriesPerSecond;
        (_allowedAt, _tendAt, _refreshAt) = (now, now + TendInterval, now);
    }

    /// <summary>The nodes to query while the routing table has less than one bucket's worth of nodes.</summary>
    public IReadOnlyList<IPEndPoint> Bootstrap { get; set; } = [];

    /// <summary>The datagrams that the caller must send.</summary>
    public Queue<(IPEndPoint To, byte[] Datagram)> Outgoing { get; } = [];

    public RoutingTable Table => _table;

    /// <summary>The items stored for other nodes.</summary>
    public ItemStore Store => _store;

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next.</summary>
    public TimeSpan NextTimeout
    {
        get
        {
            var next = _tendAt < _refreshAt ? _tendAt : _refreshAt;
            if (_timeouts.TryPeek(out var timeout) && timeout.Due < next)
                next = timeout.Due;
            return _allowance < 1 && (_running.Count > 0 || _pings.Count > 0) ? Min(next, _allowedAt + TimeSpan.FromMilliseconds(10)) : next;
        }
    }

    /// <summary>Starts a lookup, or queues it if the concurrency limit is reached.</summary>
    public void Begin(Lookup lookup, TimeSpan now)
    {
        _waiting.Enqueue(lookup);
        Go(now);
    }

    /// <summary>Publishes an item.</summary>
    /// <param name="item">The item.</param>
    /// <param name="cas">The sequence number of the item that it replaces; null replaces any older one.</param>
    /// <param name="ended">Receives the result.</param>
    /// <param name="now">The monotonic time.</param>
    public void Publish(MutableItem item, long? cas, Action<PutResult> ended, TimeSpan now)
    {
        var target = item.Target;
        if (item.Value.Length > MutableItem.MaxPublished)
        {
            ended(PutResult.TooLarge);
            return;
        }

        if (_publishing.TryGetValue(target, out var other))
        {
            if (other.Item.Signature.Span.SequenceEqual(item.Signature.Span))
            {
                other.Waiting.Add(ended);
                return;
            }

            if (item.Sequence < other.Item.Sequence || cas != other.Item.Sequence)
            {
                ended(item.Sequence < other.Item.Sequence ? PutResult.NotMostRecent : cas is null ? PutResult.Conflict : PutResult.CasMismatch);
                return;
            }
        }

        var publication = new Publication(item, cas);
        publication.Waiting.Add(ended);
        _publishing[target] = publication;
        if (_ended.TryGetValue(target, out var cached) && now - cached.EndedAt < CachedFor && cached.Lookup.Responders.Any())
            Send(publication, cached.Lookup, now);
        else
            Begin(new Lookup(target, item.PublicKey, item.Salt) { Ended = (lookup, at) => Send(publication, lookup, at) }, now);
    }

    public void Receive(ReadOnlyMemory<byte> datagram, IPEndPoint from, TimeSpan now)
    {
        if (KrpcMessage.Read(datagram) is not { } message)
            return;
        if (message.Method is not null)
            Answer(message, from, now);
        else if (message.Transaction.Length == 4
            && BinaryPrimitives.ReadUInt32BigEndian(message.Transaction.Span) is var transaction
            && _requests.TryGetValue(transaction, out var request) && request.To.Equals(from))
        {
            _requests.Remove(transaction);
            OnAnswer(request, message, now);
        }

        Go(now);
    }

    /// <summary>Fails overdue requests and runs routing table maintenance when it is due.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        while (_timeouts.TryPeek(out var timeout) && timeout.Due <= now)
        {
            _timeouts.Dequeue();
            if (_requests.Remove(timeout.Transaction, out var request))
                OnFailure(request, null);
        }

        if (now >= _tendAt)
        {
            _tendAt = now + TendInterval;
            foreach (var node in _table.Tend(now, QuietAfter))
                _pings.Enqueue(node.EndPoint);
        }

        if (now >= _refreshAt)
        {
            _refreshAt = now + (_table.Count == 0 ? SearchInterval : RefreshInterval);
            if (_table.Count > 0 || Bootstrap.Count > 0)
                Begin(new Lookup(_table.Own), now);
        }

        Go(now);
    }

    private static TimeSpan Min(TimeSpan x, TimeSpan y) => x < y ? x : y;

    /// <summary>Sends as many queries as the rate limit allows, and completes finished lookups.</summary>
    private void Go(TimeSpan now)
    {
        _allowance = Math.Min(_settings.MaxQueriesPerSecond, _allowance + ((now - _allowedAt).TotalSeconds * _settings.MaxQueriesPerSecond));
        _allowedAt = now;
        while (_allowance >= 1 && _pings.TryDequeue(out var node))
            Ask(node, "ping", new BencodeValue.Dictionary(), null, now);
        while (true)
        {
            while (_running.Count < _settings.MaxLookups && _waiting.TryDequeue(out var next))
            {
                Prepare(next);
                _running.Add(next);
            }

            foreach (var lookup in _running)
            {
                while (_allowance >= 1 && lookup.TakeNext(_settings.MaxInFlight) is { } node)
                    Ask(node, lookup, now);
            }

            if (_running.Find(static l => l.IsFinished) is not { } ended)
                return;
            _running.Remove(ended);
            Keep(ended, now);
            ended.Ended?.Invoke(ended, now);
        }
    }

    private void Prepare(Lookup lookup)
    {
        var known = 0;
        foreach (var node in _table.Closest(lookup.Target))
        {
            lookup.Add(node);
            known++;
        }

        if (_ended.TryGetValue(lookup.Target, out var before))
        {
            foreach (var (node, _) in before.Lookup.Responders)
                lookup.Add(node);
        }

        if (known >= RoutingTable.BucketSize)
            return; // with fewer known nodes, all could be offline, so bootstrap nodes are added
        foreach (var start in Bootstrap)
            lookup.AddStart(start);
    }

    private void Keep(Lookup ended, TimeSpan now)
    {
        _ended[ended.Target] = (ended, now);
        if (_ended.Count > MaxCached)
            _ended.Remove(_ended.MinBy(static e => e.Value.EndedAt).Key);
    }

    private void Ask(IPEndPoint node, Lookup lookup, TimeSpan now)
    {
        var arguments = new BencodeValue.Dictionary().With("target", lookup.Target.ToArray());
        Ask(node, lookup.PublicKey is null ? "find_node" : "get", arguments, lookup, now);
    }

    private void Ask(IPEndPoint node, string method, BencodeValue.Dictionary arguments, object? purpose, TimeSpan now)
    {
        _allowance--;
        var transaction = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(transaction, ++_transaction);
        _requests[_transaction] = new Request(node, purpose);
        _timeouts.Enqueue((_transaction, now + _settings.RequestTimeout));
        var query = new KrpcMessage
        {
            Transaction = transaction,
            Method = method,
            Body = arguments.With("id", _table.Own.ToArray()),
            Version = Version,
            IsReadOnly = !_settings.IsServer,
        };
        Outgoing.Enqueue((node, query.Write()));
    }

    private void Send(Publication publication, Lookup lookup, TimeSpan now)
    {
        var item = publication.Item;
        var nodes = lookup.Responders.ToArray();
        foreach (var (node, token) in nodes)
        {
            // BEP 44 defines no target for put, but the Rust crate mainline rejects the query without it.
            var arguments = new BencodeValue.Dictionary()
                .With("target", lookup.Target.ToArray()).With("token", token).With("k", item.PublicKey).With("v", item.Value)
                .With("sig", item.Signature).With("seq", item.Sequence).With("cas", publication.Cas)
                .With("salt", item.Salt.IsEmpty ? default(ReadOnlyMemory<byte>?) : item.Salt);
            Ask(node.EndPoint, "put", arguments, publication, now);
        }

        publication.OnSent(nodes.Length);
        Conclude(publication);
    }

    private void OnAnswer(Request request, KrpcMessage message, TimeSpan now)
    {
        if (message.Body is not { } values || NodeId.Read(values.BytesOf("id")) is not { } id)
        {
            OnFailure(request, message.Error);
            return;
        }

        var node = new DhtContact(id, request.To);
        if (!message.IsReadOnly)
            _table.Add(node, now);
        if (DhtContact.ReadEndPoint(message.Requester) is { Address: var seen } && _votes.Add(request.To.Address, seen) is { } address
            && !_table.Own.IsSecureFor(address))
            _table = _table.For(NodeId.DrawFor(address, _random));
        if (request.Purpose is Lookup lookup)
        {
            var others = DhtContact.ReadAll(values.BytesOf("nodes") ?? default).Where(n => n.Id != _table.Own);
            lookup.OnAnswer(node, values.BytesOf("token"), others, ItemIn(values, lookup));
        }
        else if (request.Purpose is Publication publication)
        {
            publication.OnAnswer(isStored: true, null);
            Conclude(publication);
        }
    }

    private void OnFailure(Request request, KrpcError? error)
    {
        if (request.Purpose is Lookup lookup)
        {
            lookup.OnFailure(request.To);
        }
        else if (request.Purpose is Publication publication)
        {
            publication.OnAnswer(isStored: false, error);
            Conclude(publication);
        }
    }

    private void Conclude(Publication publication)
    {
        if (publication.Result is not { } result || publication.Waiting.Count == 0)
            return;
        var target = publication.Item.Target;
        if (_publishing.GetValueOrDefault(target) == publication)
            _publishing.Remove(target);
        if (result == PutResult.Timeout)
            _ended.Remove(target); // the cached write tokens may have expired
        Action<PutResult>[] waiting = [.. publication.Waiting];
        publication.Waiting.Clear();
        foreach (var ended in waiting)
            ended(result);
    }

    private static MutableItem? ItemIn(BencodeValue.Dictionary values, Lookup lookup) =>
        lookup.PublicKey is { } key && values.BytesOf("v") is { Length: <= MutableItem.MaxStored } value
        && values.BytesOf("sig") is { } signature && values.IntegerOf("seq") is { } sequence
            ? new MutableItem(key, lookup.Salt, sequence, value.ToArray(), signature.ToArray())
            : null;

    private sealed record Request(IPEndPoint To, object? Purpose);
}
