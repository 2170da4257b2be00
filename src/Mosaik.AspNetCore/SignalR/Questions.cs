using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>The pending requests of this server about connections on other servers. Thread-safe.</summary>
/// <param name="lastCall">The initial request id. It must exceed the ids of this node's earlier runs, whose responses may still arrive.</param>
internal sealed class Questions(ulong lastCall)
{
    private const int Capacity = 100_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, Question> _open = [];
    private ulong _lastCall = lastCall;
    private volatile bool _isClosed;

    /// <summary>Whether <see cref="Close"/> was called.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Returns a new id for a request or an invocation.</summary>
    public ulong NextCall() => Interlocked.Increment(ref _lastCall);

    /// <summary>Registers a request to the given servers. The caller must <see cref="Remove"/> it.</summary>
    public Question Add(List<(PeerId Peer, bool IsLikely)> servers)
    {
        var question = new Question(NextCall(), servers);
        lock (_lock)
        {
            if (_open.Count == Capacity)
                throw new InvalidOperationException(
                    $"The limit of {Capacity} pending calls to other servers was reached. "
                    + "Await or cancel earlier calls before you make more.");
            _open.Add(question.Call, question);
            if (question.Silent.Count == 0 || _isClosed)
                question.IsTaken.TrySetResult(false);
        }

        return question;
    }

    public void Remove(Question question)
    {
        lock (_lock)
            _open.Remove(question.Call);
    }

    /// <summary>Returns the servers that have not responded to a request.</summary>
    public PeerId[] SilentOf(Question question)
    {
        lock (_lock)
            return [.. question.Silent];
    }

    /// <summary>Returns the servers that have accepted a request and have not sent its result.</summary>
    public HashSet<PeerId> OwnersOfPendingResults()
    {
        lock (_lock)
            return [.. _open.Values.Where(static open => open.Owner is not null && !open.Result.IsCompleted).Select(static open => open.Owner.GetValueOrDefault())];
    }

    /// <summary>Aborts the waits for results from a server that has crashed or is unreachable.</summary>
    public void OnOwnerLost(PeerId server)
    {
        lock (_lock)
        {
            foreach (var question in _open.Values)
                LoseResult(server, question);
        }
    }

    /// <summary>Stops waiting for a server, which has left with its connections or is unreachable.</summary>
    public void GiveUp(Question question, PeerId server, bool hasLeft)
    {
        lock (_lock)
            GiveUpOn(server, question, isUnconfirmed: !hasLeft);
    }

    public void OnAnswer(PeerId from, HubDatum answer)
    {
        lock (_lock)
        {
            if (!_open.TryGetValue(answer.Call, out var question))
                return;
            if (answer.Kind == HubDatumKind.Unknown)
            {
                GiveUpOn(from, question, isUnconfirmed: false);
                return;
            }

            question.Owner = from;
            question.IsTaken.TrySetResult(true);
            if (answer.Kind == HubDatumKind.Result)
                question.Result.TrySetResult(answer.Payloads is [var payload] ? payload : null);
        }
    }

    /// <summary>Stops waiting for a server whose responses may be lost, most likely because it has crashed.</summary>
    public void OnGap(PeerId from)
    {
        lock (_lock)
        {
            foreach (var question in _open.Values)
                GiveUpOn(from, question, isUnconfirmed: true);
        }
    }

    /// <summary>Completes all requests, because no more responses can arrive.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            foreach (var question in _open.Values)
            {
                foreach (var server in question.Silent.ToArray())
                    GiveUpOn(server, question, isUnconfirmed: true);
                question.Result.TrySetResult(null);
            }
        }
    }

    private static void GiveUpOn(PeerId server, Question question, bool isUnconfirmed)
    {
        if (isUnconfirmed && question.Silent.Contains(server) && !question.IsTaken.IsCompleted)
            question.Unconfirmed.Add(server);
        if (question.Silent.Remove(server) && question.Silent.Count == 0)
            question.IsTaken.TrySetResult(false);
        LoseResult(server, question);
    }

    private static void LoseResult(PeerId server, Question question)
    {
        if (question.Owner != server || question.Result.IsCompleted)
            return;
        question.IsOwnerLost = true;
        question.Result.TrySetResult(null);
    }
}

/// <summary>A request about a connection on another server.</summary>
internal sealed class Question(ulong call, List<(PeerId Peer, bool IsLikely)> servers)
{
    public ulong Call => call;

    public IReadOnlyList<PeerId> Asked { get; } = [.. servers.Select(static server => server.Peer).Distinct()];

    /// <summary>
    /// The servers that became unreachable before they responded. The list does not change after <see cref="IsTaken"/> has completed.
    /// </summary>
    public List<PeerId> Unconfirmed { get; } = [];

    /// <summary>The servers that may still have the connection. Guarded by the lock of <see cref="Questions"/>.</summary>
    public HashSet<PeerId> Silent { get; } = [.. servers.Select(static server => server.Peer)];

    /// <summary>The server that has the connection. Guarded by the same lock.</summary>
    public PeerId? Owner { get; set; }

    /// <summary>Whether <see cref="Result"/> is null because the owner became unreachable. It is set before the result.</summary>
    public bool IsOwnerLost { get; set; }

    /// <summary>Whether a server has the connection and has performed the operation.</summary>
    public Completion<bool> IsTaken { get; } = new();

    /// <summary>The client's result of an invocation, or null if there will be none.</summary>
    public Completion<HubPayload?> Result { get; } = new();

    /// <summary>Whether the server's last known connections include this one, or it does not announce its connections.</summary>
    public bool IsLikelyAt(PeerId server) => servers.Contains((server, true));
}
