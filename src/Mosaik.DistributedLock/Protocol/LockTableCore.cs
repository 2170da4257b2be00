using Mosaik.Postcard;
using Mosaik.Waiting;
using PolyType;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>
/// The replicated state machine of the locks: the holder and the waiters of each lock. Every request belongs to a session, which represents
/// one process and has a lease. The table has no timers. A process that sees another session's lease lapse submits an Expire command. Every
/// other command renews its own session's lease. Only the fencing tokens depend on a clock.
/// </summary>
/// <param name="observer">Notifies the local process of grants, dropped requests and lease changes.</param>
/// <param name="capacity">The maximum number of requests.</param>
internal sealed class LockTableCore(ILockObserver observer, int capacity = LockTableCore.DefaultCapacity)
{
    public const int DefaultCapacity = 100_000;
    public const int MaxNameLength = 512;

    private const int RequestsPerChunk = 1024;

    // The first request in each queue holds the lock.
    private readonly Dictionary<string, LinkedList<Request>> _queues = new(StringComparer.Ordinal);
    private readonly Dictionary<ulong, Session> _sessions = [];
    private long _lastFencingToken;

    /// <summary>The number of requests that hold or wait for a lock.</summary>
    public int Count { get; private set; }

    public IEnumerable<(ulong Id, TimeSpan RenewedAt, TimeSpan Lease)> Sessions => _sessions.Select(static s => (s.Key, s.Value.RenewedAt, s.Value.Lease));

    /// <summary>Returns the requests of a session, ordered by number.</summary>
    public IEnumerable<Request> GetRequests(ulong session) => _sessions.GetValueOrDefault(session)?.Requests.Values.Select(static node => node.Value) ?? [];

    /// <param name="command">The command.</param>
    /// <param name="nowMicroseconds">
    /// The group's replicated clock, in microseconds. It is a lower bound for fencing tokens, so that tokens keep increasing even after all
    /// servers restart.
    /// </param>
    public void Apply(in LockCommand command, long nowMicroseconds)
    {
        _lastFencingToken = Math.Max(_lastFencingToken, nowMicroseconds);
        var session = _sessions.GetValueOrDefault(command.Session);
        if (command.Verb == LockVerb.Expire)
        {
            // RenewedAt is from the monotonic clock of the session's process. If it differs, the lease was renewed in the meantime.
            if (session?.RenewedAt == command.RenewedAt)
                Expire(session);
            return;
        }

        if (session is null)
            _sessions.Add(command.Session, session = new Session());
        if (command.RenewedAt > session.RenewedAt)
            session.RenewedAt = command.RenewedAt;
        session.Lease = command.Lease;
        observer.OnLeaseRenewed(command.Session, session.RenewedAt, session.Lease);
        if (command.Verb is LockVerb.Acquire or LockVerb.TryAcquire)
            Acquire(session, command);
        else if (command.Verb == LockVerb.Release)
            Release(session, command);
        RemoveIfIdle(command.Session);
        Invariant.Always(_queues.Count <= Count && _sessions.Count <= Count, "every queue and every session has a request");
    }

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        SavedRequest[] requests =
        [
            .. _queues.OrderBy(static queue => queue.Key, StringComparer.Ordinal).SelectMany(static queue => queue.Value)
                .Select(request => new SavedRequest(request, _sessions[request.Session].RenewedAt, _sessions[request.Session].Lease)),
        ];
        var lastToken = _lastFencingToken;

        // An empty table still needs one chunk, which preserves the last token.
        return requests.Chunk(RequestsPerChunk).DefaultIfEmpty([])
            .Select(chunk => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(new SavedLocks(lastToken, chunk)));
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks)
    {
        _queues.Clear();
        _sessions.Clear();
        (Count, _lastFencingToken) = (0, 0);
        foreach (var chunk in chunks)
        {
            (_lastFencingToken, var requests) = PostcardSerializer.Default.Decode<SavedLocks>(chunk.Span, PostcardForm.Canonical);
            foreach (var (request, renewedAt, lease) in requests)
            {
                _sessions.TryAdd(request.Session, new Session { RenewedAt = renewedAt, Lease = lease });
                Add(request);
            }
        }

        observer.OnSnapshotLoaded(this);
    }

    private void Acquire(Session session, in LockCommand command)
    {
        if (session.Requests.TryGetValue(command.Request, out var existing))
        {
            if (existing.Value.Token > 0) // a resent request that already holds the lock
                observer.OnLockGranted(command.Session, command.Request, existing.Value.Name, existing.Value.Token);
        }
        else if (command.Verb == LockVerb.TryAcquire && _queues.ContainsKey(command.Name))
        {
            observer.OnRequestDropped(command.Session, command.Request, RequestDropReason.Unavailable);
        }
        else if (Count >= capacity || command.Name.Length > MaxNameLength)
        {
            observer.OnRequestDropped(command.Session, command.Request, RequestDropReason.TableFull);
        }
        else
        {
            Add(new Request(command.Session, command.Request, command.Name, Token: 0));
            GrantFirst(command.Name);
        }
    }

    private void Release(Session session, in LockCommand command)
    {
        var node = session.Requests.GetValueOrDefault(command.Request);
        if (node is not null)
            Remove(node);
        observer.OnRequestDropped(command.Session, command.Request, RequestDropReason.Released);
        if (node is not null)
            GrantFirst(node.Value.Name);
    }

    /// <summary>Removes all requests before granting any lock, because the next waiter may belong to the same session.</summary>
    private void Expire(Session session)
    {
        LinkedListNode<Request>[] nodes = [.. session.Requests.Values];
        foreach (var node in nodes)
        {
            Remove(node);
            observer.OnRequestDropped(node.Value.Session, node.Value.Number, RequestDropReason.Expired);
        }

        foreach (var node in nodes)
            GrantFirst(node.Value.Name);
        RemoveIfIdle(nodes[0].Value.Session); // a session exists only while it has a request
    }

    private void Add(Request request)
    {
        if (!_queues.TryGetValue(request.Name, out var queue))
            _queues.Add(request.Name, queue = []);
        _sessions[request.Session].Requests.Add(request.Number, queue.AddLast(request));
        Count++;
    }

    private void Remove(LinkedListNode<Request> node)
    {
        var queue = _queues[node.Value.Name];
        queue.Remove(node);
        if (queue.Count == 0)
            _queues.Remove(node.Value.Name);
        _sessions[node.Value.Session].Requests.Remove(node.Value.Number);
        Count--;
    }

    private void GrantFirst(string name)
    {
        if (_queues.GetValueOrDefault(name)?.First is not { Value.Token: 0 } head)
            return;
        Invariant.Always(head.Next is not { Value.Token: > 0 }, "only the first request of a queue holds the lock");
        head.Value = head.Value with { Token = ++_lastFencingToken };
        observer.OnLockGranted(head.Value.Session, head.Value.Number, name, _lastFencingToken);
    }

    private void RemoveIfIdle(ulong session)
    {
        if (_sessions[session].Requests.Count == 0 && _sessions.Remove(session))
            observer.OnSessionIdle(session);
    }

    private sealed class Session
    {
        public TimeSpan RenewedAt { get; set; }

        public TimeSpan Lease { get; set; }

        public SortedDictionary<ulong, LinkedListNode<Request>> Requests { get; } = [];
    }
}

/// <summary>
/// A request for the lock <c>Name</c>. <c>Number</c> is unique within the session. <c>Token</c> is the fencing token, or 0 while waiting.
/// </summary>
internal sealed record Request(ulong Session, ulong Number, string Name, long Token);

/// <summary>A request in a snapshot, with the last renewal and the lease of its session.</summary>
internal sealed record SavedRequest(Request Request, TimeSpan RenewedAt, TimeSpan Lease);

/// <summary>A chunk of a snapshot. The requests for each lock are in queue order.</summary>
[GenerateShape]
internal sealed partial record SavedLocks(long LastToken, SavedRequest[] Requests);
