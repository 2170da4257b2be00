namespace Mosaik.DistributedLock.Protocol;

/// <summary>
/// Builds semaphores and reader-writer locks (resources) on the replicated lock table, which knows only exclusive locks. Each request for a
/// resource is stored under a unique lock name, so the table grants it immediately with an increasing fencing token. This class orders each
/// resource's requests by token, and decides which are admitted (acquire the resource). Example: two permits admit the two lowest tokens.
/// </summary>
/// <remarks>
/// Admission depends only on the requests ahead in the queue, and that set can only shrink. The decision is therefore safe even if the
/// local table is stale. The queues only mirror the table, so its capacity bounds their size.
/// A request is identified by the session of the client that made it, and by its number in that session.
/// </remarks>
internal sealed class AccessQueuesCore
{
    private readonly Dictionary<string, ResourceQueue> _queues = new(StringComparer.Ordinal);
    private readonly Dictionary<(ulong Session, ulong Request), (string Resource, long Token)> _positions = [];

    /// <summary>Adds a request that the table has granted. Ignores duplicates and ordinary exclusive locks.</summary>
    public void Add(ulong session, ulong request, string name, long fencingToken)
    {
        if (AccessRequest.Parse(name) is not { } access || !_positions.TryAdd((session, request), (access.Resource, fencingToken)))
            return;
        if (!_queues.TryGetValue(access.Resource, out var queue))
            _queues.Add(access.Resource, queue = new ResourceQueue());
        queue.AllTokens.Add(fencingToken);
        if (access.Kind != AccessKind.Read)
            queue.NonReaderTokens.Add(fencingToken);
    }

    /// <summary>Whether the queued request with the given fencing token has acquired its resource.</summary>
    public bool IsAdmitted(AccessRequest access, long fencingToken)
    {
        var queue = _queues[access.Resource];
        return access.Kind switch
        {
            // A semaphore admits its first MaxPermits requests.
            AccessKind.Permit when queue.AllTokens.Count <= access.MaxPermits => true,
            AccessKind.Permit when fencingToken == queue.AllTokens.Max => false, // avoids the linear search for the newest request
            AccessKind.Permit => fencingToken <= queue.AllTokens.ElementAt(access.MaxPermits - 1),

            // A reader must have only readers ahead of it. A writer must be first.
            AccessKind.Read => queue.NonReaderTokens.Count == 0 || queue.NonReaderTokens.Min > fencingToken,
            _ => queue.AllTokens.Min == fencingToken,
        };
    }

    /// <summary>
    /// Returns whether a new request would be admitted immediately, so that a try-acquire that cannot succeed is never sent. Requests are
    /// sent in batches. <paramref name="plannedCounts"/> holds the queue lengths including the batch so far, and is updated on success.
    /// </summary>
    public bool TryReserve(AccessRequest access, Dictionary<string, (int Total, int NonReaders)> plannedCounts)
    {
        if (!plannedCounts.TryGetValue(access.Resource, out var countsAhead) && _queues.TryGetValue(access.Resource, out var queue))
            countsAhead = (queue.AllTokens.Count, queue.NonReaderTokens.Count);
        var isReader = access.Kind == AccessKind.Read;
        var maxHolders = Math.Max(1, access.MaxPermits); // MaxPermits is 0 for a writer
        if (isReader ? countsAhead.NonReaders > 0 : countsAhead.Total >= maxHolders)
            return false;
        plannedCounts[access.Resource] = (countsAhead.Total + 1, countsAhead.NonReaders + (isReader ? 0 : 1));
        return true;
    }

    /// <summary>Registers a local request (a <see cref="Claim"/>) as waiting. <see cref="Remove"/> returns it once it is admitted.</summary>
    public void AddWaiter(AccessRequest access, Claim claim) => _queues[access.Resource].Waiters[claim.FencingToken] = (access, claim);

    /// <summary>Removes a request that has left the table, and returns the waiting claims that are now admitted.</summary>
    public IReadOnlyList<Claim> Remove(ulong session, ulong request)
    {
        if (!_positions.Remove((session, request), out var position))
            return [];
        var queue = _queues[position.Resource];
        queue.AllTokens.Remove(position.Token);
        queue.NonReaderTokens.Remove(position.Token);
        queue.Waiters.Remove(position.Token);
        if (queue.AllTokens.Count == 0)
            _queues.Remove(position.Resource);
        var admittedWaiters = queue.Waiters.TakeWhile(waiter => IsAdmitted(waiter.Value.Access, waiter.Key)).ToList();
        admittedWaiters.ForEach(waiter => queue.Waiters.Remove(waiter.Key));
        return admittedWaiters.ConvertAll(static waiter => waiter.Value.Claim);
    }

    public void Clear()
    {
        _queues.Clear();
        _positions.Clear();
    }

    /// <summary>Adds all requests that the table has granted, which are those with a fencing token.</summary>
    public void Load(LockTableCore table)
    {
        foreach (var request in table.Sessions.SelectMany(session => table.GetRequests(session.Id)).Where(static request => request.Token > 0))
            Add(request.Session, request.Number, request.Name, request.Token);
    }

    /// <summary>The fencing tokens of the requests for one resource. Non-readers are writers and semaphore requests.</summary>
    private sealed class ResourceQueue
    {
        public SortedSet<long> AllTokens { get; } = [];

        public SortedSet<long> NonReaderTokens { get; } = [];

        public SortedDictionary<long, (AccessRequest Access, Claim Claim)> Waiters { get; } = [];
    }
}
