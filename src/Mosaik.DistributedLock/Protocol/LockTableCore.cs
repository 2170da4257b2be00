using Mosaik.Postcard;
using Mosaik.Waiting;
using PolyType;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>The replicated state: who holds which lock, and who waits for it. No clock decides anything here but the fencing tokens.</summary>
/// <param name="observer">Of this node.</param>
/// <param name="capacity">How many requests it takes.</param>
internal sealed class LockTableCore(ILockObserver observer, int capacity = LockTableCore.Capacity)
{
    public const int Capacity = 100_000;
    public const int MaxNameLength = 512;

    private const int RequestsPerPiece = 1024;

    // The first request of a line holds the lock.
    private readonly Dictionary<string, LinkedList<Request>> _lines = new(StringComparer.Ordinal);
    private readonly Dictionary<ulong, Session> _sessions = [];
    private long _lastToken;

    /// <summary>The requests that hold a lock or wait for one.</summary>
    public int Count { get; private set; }

    /// <summary>The sessions that have requests.</summary>
    public IEnumerable<(ulong Id, TimeSpan Sign, TimeSpan Lease)> Sessions => _sessions.Select(static s => (s.Key, s.Value.Sign, s.Value.Lease));

    /// <summary>The requests of a session, ascending.</summary>
    public IEnumerable<Request> RequestsOf(ulong session) => _sessions.GetValueOrDefault(session)?.Requests.Values.Select(static place => place.Value) ?? [];

    /// <param name="command">The command.</param>
    /// <param name="microseconds">The agreed time. Tokens are at least that, so that they also grow beyond the end of all servers.</param>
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

    /// <summary>The state as it is now.</summary>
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

    /// <summary>Replaces it.</summary>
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

    /// <summary>All its requests go before any lock is granted: the next in a line may be one of them.</summary>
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
/// <param name="Session">Whose it is.</param>
/// <param name="Number">Among those of the session.</param>
/// <param name="Name">Of the lock.</param>
/// <param name="Token">Its fencing token; 0 while it waits.</param>
internal sealed record Request(ulong Session, ulong Number, string Name, long Token);

/// <summary>A request, and what is known of its session.</summary>
internal sealed record SavedRequest(Request Request, TimeSpan Sign, TimeSpan Lease);

/// <summary>A piece of the saved table; the requests of a lock are in their order.</summary>
[GenerateShape]
internal sealed partial record SavedLocks(long LastToken, SavedRequest[] Requests);
