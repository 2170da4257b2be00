using Mosaik.Postcard;
using Mosaik.Waiting;
using PolyType;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>The replicated lock table: the holder and the waiters of each lock. Only the fencing tokens depend on a clock.</summary>
/// <param name="observer">The local observer.</param>
/// <param name="capacity">The maximum number of requests.</param>
internal sealed class LockTableCore(ILockObserver observer, int capacity = LockTableCore.Capacity)
{
    public const int Capacity = 100_000;
    public const int MaxNameLength = 512;

    private const int RequestsPerPiece = 1024;

    // The first request in each queue holds the lock.
    private readonly Dictionary<string, LinkedList<Request>> _lines = new(StringComparer.Ordinal);
    private readonly Dictionary<ulong, Session> _sessions = [];
    private long _lastToken;

    /// <summary>The number of requests that hold or wait for a lock.</summary>
    public int Count { get; private set; }

    public IEnumerable<(ulong Id, TimeSpan RenewedAt, TimeSpan Lease)> Sessions => _sessions.Select(static s => (s.Key, s.Value.Sign, s.Value.Lease));

    /// <summary>Returns the requests of a session, ordered by number.</summary>
    public IEnumerable<Request> RequestsOf(ulong session) => _sessions.GetValueOrDefault(session)?.Requests.Values.Select(static place => place.Value) ?? [];

    /// <param name="command">The command.</param>
    /// <param name="microseconds">
    /// The group's agreed time. It is a lower bound for tokens, so that they keep increasing even after all servers restart.
    /// </param>
    public void Apply(in LockCommand command, long microseconds)
    {
        _lastToken = Math.Max(_lastToken, microseconds);
        var session = _sessions.GetValueOrDefault(command.Session);
        if (command.Verb == LockVerb.Expire)
        {
            if (session?.Sign == command.Sign)
                Expire(session);
            return;
        }

        if (session is null)
            _sessions.Add(command.Session, session = new Session());
        (session.Sign, session.Lease) = (command.Sign > session.Sign ? command.Sign : session.Sign, command.Lease);
        observer.OnSign(command.Session, session.Sign, session.Lease);
        if (command.Verb is LockVerb.Acquire or LockVerb.TryAcquire)
            Acquire(session, command);
        else if (command.Verb == LockVerb.Release)
            Release(session, command);
        ForgetIfIdle(command.Session);
        Invariant.Always(_lines.Count <= Count && _sessions.Count <= Count, "every queue and every session has a request");
    }

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        SavedRequest[] requests =
        [
            .. _lines.OrderBy(static line => line.Key, StringComparer.Ordinal).SelectMany(static line => line.Value)
                .Select(request => new SavedRequest(request, _sessions[request.Session].Sign, _sessions[request.Session].Lease)),
        ];
        var lastToken = _lastToken;
        return requests.Chunk(RequestsPerPiece).DefaultIfEmpty([])
            .Select(piece => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(new SavedLocks(lastToken, piece)));
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _lines.Clear();
        _sessions.Clear();
        (Count, _lastToken) = (0, 0);
        foreach (var piece in pieces)
        {
            (_lastToken, var requests) = PostcardSerializer.Default.Decode<SavedLocks>(piece.Span, PostcardForm.Canonical);
            foreach (var (request, sign, lease) in requests)
            {
                _sessions.TryAdd(request.Session, new Session { Sign = sign, Lease = lease });
                Add(request);
            }
        }

        observer.OnLoaded(this);
    }

    private void Acquire(Session session, in LockCommand command)
    {
        if (session.Requests.TryGetValue(command.Request, out var known))
        {
            if (known.Value.Token > 0)
                observer.OnGranted(command.Session, command.Request, known.Value.Name, known.Value.Token);
        }
        else if (command.Verb == LockVerb.TryAcquire && _lines.ContainsKey(command.Name))
        {
            observer.OnAbsent(command.Session, command.Request, Absence.Taken);
        }
        else if (Count >= capacity || command.Name.Length > MaxNameLength)
        {
            observer.OnAbsent(command.Session, command.Request, Absence.Full);
        }
        else
        {
            Add(new Request(command.Session, command.Request, command.Name, Token: 0));
            GrantFirst(command.Name);
        }
    }

    private void Release(Session session, in LockCommand command)
    {
        var place = session.Requests.GetValueOrDefault(command.Request);
        if (place is not null)
            Remove(place);
        observer.OnAbsent(command.Session, command.Request, Absence.Released);
        if (place is not null)
            GrantFirst(place.Value.Name);
    }

    /// <summary>Removes all requests of the session before it grants any lock, because the next waiter may belong to the same session.</summary>
    private void Expire(Session session)
    {
        LinkedListNode<Request>[] places = [.. session.Requests.Values];
        foreach (var place in places)
        {
            Remove(place);
            observer.OnAbsent(place.Value.Session, place.Value.Number, Absence.Expired);
        }

        foreach (var place in places)
            GrantFirst(place.Value.Name);
        ForgetIfIdle(places[0].Value.Session);
    }

    private void Add(Request request)
    {
        if (!_lines.TryGetValue(request.Name, out var line))
            _lines.Add(request.Name, line = []);
        _sessions[request.Session].Requests.Add(request.Number, line.AddLast(request));
        Count++;
    }

    private void Remove(LinkedListNode<Request> place)
    {
        var line = _lines[place.Value.Name];
        line.Remove(place);
        if (line.Count == 0)
            _lines.Remove(place.Value.Name);
        _sessions[place.Value.Session].Requests.Remove(place.Value.Number);
        Count--;
    }

    private void GrantFirst(string name)
    {
        if (_lines.GetValueOrDefault(name)?.First is not { Value.Token: 0 } first)
            return;
        Invariant.Always(first.Next is not { Value.Token: > 0 }, "only the first request of a queue holds the lock");
        first.Value = first.Value with { Token = ++_lastToken };
        observer.OnGranted(first.Value.Session, first.Value.Number, name, _lastToken);
    }

    private void ForgetIfIdle(ulong session)
    {
        if (_sessions[session].Requests.Count == 0 && _sessions.Remove(session))
            observer.OnIdle(session);
    }

    private sealed class Session
    {
        public TimeSpan Sign { get; set; }

        public TimeSpan Lease { get; set; }

        public SortedDictionary<ulong, LinkedListNode<Request>> Requests { get; } = [];
    }
}

/// <summary>A request in the table.</summary>
/// <param name="Session">The id of the requesting session.</param>
/// <param name="Number">The request number, unique within the session.</param>
/// <param name="Name">The name of the lock.</param>
/// <param name="Token">Its fencing token; 0 while it waits.</param>
internal sealed record Request(ulong Session, ulong Number, string Name, long Token);

/// <summary>A request in a snapshot, with the last renewal and the lease of its session.</summary>
internal sealed record SavedRequest(Request Request, TimeSpan Sign, TimeSpan Lease);

/// <summary>A chunk of a snapshot. The requests for each lock are in queue order.</summary>
[GenerateShape]
internal sealed partial record SavedLocks(long LastToken, SavedRequest[] Requests);
