using System.Buffers.Binary;
using System.Net;
using Mosaik.Quic;

namespace Mosaik.Mainline.Protocol;

/// <summary>A Mainline DHT node (BEP 5, 42, 43, 44). It looks up and publishes mutable items and, in server mode, answers queries.</summary>
/// <remarks>
/// <para>A lookup finds the nodes closest to a target (a node id or an item's DHT key), and collects their write tokens. A publication runs a
/// lookup, or reuses a recent one, and then sends a put with the token to each of those nodes.</para>
/// <para>This class does no I/O. The caller passes in received datagrams and the current time, and sends the datagrams in
/// <see cref="Outgoing"/>. Results are delivered through callbacks.</para>
/// <para>A response must match the query's endpoint and transaction id. Messages over 2,048 bytes are ignored.</para>
/// </remarks>
internal sealed partial class DhtCore(DhtSettings settings, RandomSource random, TimeSpan startedAt)
{
    private const int MaxCachedLookups = 256;

    private static readonly byte[] ClientVersion = [(byte)'M', (byte)'S', 0, 1];
    private static readonly TimeSpan MaintenanceInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan BootstrapRetryInterval = TimeSpan.FromMinutes(1); // while no node is known
    private static readonly TimeSpan BudgetPollInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan IdleTimeBeforePing = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LookupCacheLifetime = TimeSpan.FromMinutes(5);

    private readonly ItemStore _store = new(random);
    private readonly AddressVotes _addressVotes = new();
    private readonly Dictionary<uint, Request> _pendingRequests = [];
    private readonly Queue<(uint Transaction, TimeSpan Due)> _timeouts = [];
    private readonly List<Lookup> _runningLookups = [];
    private readonly Queue<Lookup> _queuedLookups = [];
    private readonly Queue<IPEndPoint> _pingQueue = [];
    private readonly Dictionary<NodeId, (Lookup Lookup, TimeSpan EndedAt)> _lookupCache = [];
    private readonly Dictionary<NodeId, Publication> _activePublications = [];
    private RoutingTable _table = new(NodeId.CreateRandom(random));
    private uint _lastTransactionId = (uint)random.NextUInt64();
    private double _queryBudget = settings.MaxQueriesPerSecond; // the rate limiter: how many queries may be sent now
    private TimeSpan _budgetRefilledAt = startedAt;
    private TimeSpan _maintenanceAt = startedAt + MaintenanceInterval;
    private TimeSpan _refreshAt = startedAt;

    /// <summary>The nodes to query while the routing table has less than one bucket's worth of nodes.</summary>
    public IReadOnlyList<IPEndPoint> BootstrapNodes { get; set; } = [];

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
            var next = Min(_maintenanceAt, _refreshAt);
            if (_timeouts.TryPeek(out var timeout))
                next = Min(next, timeout.Due);
            var isRateLimited = _queryBudget < 1 && (_runningLookups.Count > 0 || _pingQueue.Count > 0);
            return isRateLimited ? Min(next, _budgetRefilledAt + BudgetPollInterval) : next;
        }
    }

    /// <summary>Starts a lookup, or queues it if the concurrency limit is reached.</summary>
    public void StartLookup(Lookup lookup, TimeSpan now)
    {
        _queuedLookups.Enqueue(lookup);
        ProcessLookups(now);
    }

    /// <summary>Publishes an item. <paramref name="cas"/> is the stored item's expected sequence number, or null to replace any older item.</summary>
    public void Publish(MutableItem item, long? cas, Action<PutResult> completed, TimeSpan now)
    {
        var target = item.Target;
        if (item.Value.Length > MutableItem.MaxPublishedLength)
        {
            completed(PutResult.TooLarge);
            return;
        }

        if (_activePublications.TryGetValue(target, out var activePublication))
        {
            if (activePublication.Item.Signature.Span.SequenceEqual(item.Signature.Span))
            {
                activePublication.Callbacks.Add(completed); // the same item is already being published
                return;
            }

            // A different item may supersede the active one only if it is not older, and its cas names the active item.
            var isOlder = item.Sequence < activePublication.Item.Sequence;
            if (isOlder || cas != activePublication.Item.Sequence)
            {
                var casError = cas is null ? PutResult.Conflict : PutResult.CasMismatch;
                completed(isOlder ? PutResult.NotMostRecent : casError);
                return;
            }
        }

        var publication = new Publication(item, cas);
        publication.Callbacks.Add(completed);
        _activePublications[target] = publication;
        if (_lookupCache.TryGetValue(target, out var cached) && now - cached.EndedAt < LookupCacheLifetime && cached.Lookup.ClosestRespondersWithTokens.Any())
            SendPuts(publication, cached.Lookup, now);
        else
            StartLookup(new Lookup(target, item.PublicKey, item.Salt) { OnCompleted = (lookup, completedAt) => SendPuts(publication, lookup, completedAt) }, now);
    }

    public void Receive(ReadOnlyMemory<byte> datagram, IPEndPoint sender, TimeSpan now)
    {
        if (KrpcMessage.Read(datagram) is not { } message)
            return;
        if (message.Method is not null)
            HandleQuery(message, sender, now);
        else if (message.TransactionId.Length == sizeof(uint))
            OnResponse(message, sender, now);
        ProcessLookups(now);
    }

    /// <summary>Fails overdue requests and runs routing table maintenance when it is due.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        while (_timeouts.TryPeek(out var timeout) && timeout.Due <= now)
        {
            _timeouts.Dequeue();
            if (_pendingRequests.Remove(timeout.Transaction, out var request))
                OnFailure(request, error: null);
        }

        if (now >= _maintenanceAt)
        {
            _maintenanceAt = now + MaintenanceInterval;
            var silentNodes = _table.Prune(now, IdleTimeBeforePing); // removes stale nodes, and returns those that need a ping
            foreach (var node in silentNodes)
                _pingQueue.Enqueue(node.EndPoint);
        }

        if (now >= _refreshAt)
        {
            _refreshAt = now + (_table.Count == 0 ? BootstrapRetryInterval : RefreshInterval);
            if (_table.Count > 0 || BootstrapNodes.Count > 0)
                StartLookup(new Lookup(_table.LocalId), now); // the responders fill the routing table
        }

        ProcessLookups(now);
    }

    private static TimeSpan Min(TimeSpan x, TimeSpan y) => x < y ? x : y;

    /// <summary>Sends as many queries as the rate limit allows, and completes finished lookups.</summary>
    private void ProcessLookups(TimeSpan now)
    {
        _queryBudget = Math.Min(settings.MaxQueriesPerSecond, _queryBudget + ((now - _budgetRefilledAt).TotalSeconds * settings.MaxQueriesPerSecond));
        _budgetRefilledAt = now;
        while (_queryBudget >= 1 && _pingQueue.TryDequeue(out var node))
            SendQuery(node, "ping", new BencodeValue.Dictionary(), operation: null, now);
        while (true)
        {
            while (_runningLookups.Count < settings.MaxConcurrentLookups && _queuedLookups.TryDequeue(out var next))
            {
                SeedCandidates(next);
                _runningLookups.Add(next);
            }

            foreach (var lookup in _runningLookups)
            {
                while (_queryBudget >= 1 && lookup.TakeNextToQuery(settings.MaxQueriesInFlight) is { } node)
                    SendQuery(node, lookup, now);
            }

            if (_runningLookups.Find(static l => l.IsFinished) is not { } completed)
                return;
            _runningLookups.Remove(completed);
            CacheLookup(completed, now);
            completed.OnCompleted?.Invoke(completed, now);
        }
    }

    private void SeedCandidates(Lookup lookup)
    {
        var tableNodes = _table.GetClosest(lookup.Target).ToList();
        tableNodes.ForEach(lookup.AddCandidate);

        if (_lookupCache.TryGetValue(lookup.Target, out var previous))
        {
            foreach (var (node, _) in previous.Lookup.ClosestRespondersWithTokens)
                lookup.AddCandidate(node);
        }

        if (tableNodes.Count >= RoutingTable.BucketSize)
            return; // bootstrap nodes are needed only if so few nodes are known that all could be offline
        foreach (var bootstrapNode in BootstrapNodes)
            lookup.AddBootstrapNode(bootstrapNode);
    }

    private void CacheLookup(Lookup completed, TimeSpan now)
    {
        _lookupCache[completed.Target] = (completed, now);
        if (_lookupCache.Count > MaxCachedLookups)
            _lookupCache.Remove(_lookupCache.MinBy(static e => e.Value.EndedAt).Key);
    }

    private void SendQuery(IPEndPoint node, Lookup lookup, TimeSpan now)
    {
        var arguments = new BencodeValue.Dictionary().Set("target", lookup.Target.ToArray());
        SendQuery(node, lookup.PublicKey is null ? "find_node" : "get", arguments, lookup, now);
    }

    private void SendQuery(IPEndPoint node, string method, BencodeValue.Dictionary arguments, object? operation, TimeSpan now)
    {
        _queryBudget--;
        var transaction = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(transaction, ++_lastTransactionId);
        _pendingRequests[_lastTransactionId] = new Request(node, operation);
        _timeouts.Enqueue((_lastTransactionId, now + settings.RequestTimeout));
        var query = new KrpcMessage
        {
            TransactionId = transaction,
            Method = method,
            Body = arguments.Set("id", _table.LocalId.ToArray()),
            Version = ClientVersion,
            IsReadOnly = !settings.IsServer,
        };
        Outgoing.Enqueue((node, query.Write()));
    }

    private void SendPuts(Publication publication, Lookup lookup, TimeSpan now)
    {
        var item = publication.Item;
        var nodes = lookup.ClosestRespondersWithTokens.ToArray();
        foreach (var (node, token) in nodes)
        {
            // BEP 44 defines no "target" argument for put queries, but the Rust crate "mainline" requires the argument.
            var arguments = new BencodeValue.Dictionary()
                .Set("target", lookup.Target.ToArray()).Set("token", token).Set("k", item.PublicKey).Set("v", item.Value)
                .Set("sig", item.Signature).Set("seq", item.Sequence).Set("cas", publication.Cas)
                .Set("salt", item.Salt.IsEmpty ? default(ReadOnlyMemory<byte>?) : item.Salt);
            SendQuery(node.EndPoint, "put", arguments, publication, now);
        }

        publication.OnSent(nodes.Length);
        CompleteIfDone(publication);
    }

    private void OnResponse(KrpcMessage message, IPEndPoint sender, TimeSpan now)
    {
        var transaction = BinaryPrimitives.ReadUInt32BigEndian(message.TransactionId.Span);
        if (!_pendingRequests.TryGetValue(transaction, out var request) || !request.To.Equals(sender))
            return;
        _pendingRequests.Remove(transaction);
        if (message.Body is not { } values || NodeId.Read(values.GetBytes("id")) is not { } id)
        {
            OnFailure(request, message.Error);
            return;
        }

        var node = new DhtContact(id, request.To);
        if (!message.IsReadOnly)
            _table.Add(node, now);
        // Each responder reports this node's public address. The local id must be valid for the address that wins the vote (BEP 42).
        if (DhtContact.ReadEndPoint(message.RequesterEndPoint) is { Address: var observedAddress })
        {
            var winningAddress = _addressVotes.Add(request.To.Address, observedAddress);
            if (winningAddress is not null && !_table.LocalId.IsSecureFor(winningAddress))
                _table = _table.WithLocalId(NodeId.CreateSecure(winningAddress, random));
        }

        if (request.Operation is Lookup lookup)
        {
            var reportedNodes = DhtContact.ReadAll(values.GetBytes("nodes") ?? default).Where(n => n.Id != _table.LocalId);
            lookup.OnResponse(node, values.GetBytes("token"), reportedNodes, ReadItem(values, lookup));
        }
        else if (request.Operation is Publication publication)
        {
            publication.OnResponse(isStored: true, error: null);
            CompleteIfDone(publication);
        }
    }

    private void OnFailure(Request request, KrpcError? error)
    {
        if (request.Operation is Lookup lookup)
        {
            lookup.OnFailure(request.To);
        }
        else if (request.Operation is Publication publication)
        {
            publication.OnResponse(isStored: false, error);
            CompleteIfDone(publication);
        }
    }

    private void CompleteIfDone(Publication publication)
    {
        if (publication.Result is not { } result || publication.Callbacks.Count == 0)
            return;
        var target = publication.Item.Target;
        if (_activePublications.GetValueOrDefault(target) == publication)
            _activePublications.Remove(target);
        if (result == PutResult.Timeout)
            _lookupCache.Remove(target); // the cached write tokens may have expired
        Action<PutResult>[] callbacks = [.. publication.Callbacks];
        publication.Callbacks.Clear();
        foreach (var completed in callbacks)
            completed(result);
    }

    private static MutableItem? ReadItem(BencodeValue.Dictionary values, Lookup lookup) =>
        lookup.PublicKey is { } key && values.GetBytes("v") is { Length: <= MutableItem.MaxStoredLength } value
        && values.GetBytes("sig") is { } signature && values.GetInteger("seq") is { } sequence
            ? new MutableItem(key, lookup.Salt, sequence, value.ToArray(), signature.ToArray())
            : null;

    // Operation is the Lookup or Publication that sent the query, or null for a ping.
    private sealed record Request(IPEndPoint To, object? Operation);
}
