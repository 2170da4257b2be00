namespace Mosaik.DistributedLock.Protocol;

/// <summary>
/// Indexes the access requests (for semaphores and reader-writer locks) in the lock table, and decides when a local request is admitted,
/// that is, acquires its resource.
/// </summary>
/// <remarks>
/// Admission depends only on the requests ahead in the queue, and that set can only shrink. The decision is therefore safe even if the
/// local table is stale. The size of the index is bounded by the table's capacity.
/// </remarks>
internal sealed class TicketQueuesCore
{
    private readonly Dictionary<string, ResourceQueue> _queues = new(StringComparer.Ordinal);
    private readonly Dictionary<(ulong Session, ulong Request), (string Resource, long Token)> _positions = [];

    /// <summary>Adds a request that the table has granted. Ignores duplicates and ordinary exclusive locks.</summary>
    public void Add(ulong session, ulong request, string name, long token)
    {
        if (Ticket.Parse(name) is not { } ticket || !_positions.TryAdd((session, request), (ticket.Resource, token)))
            return;
        if (!_queues.TryGetValue(ticket.Resource, out var queue))
            _queues.Add(ticket.Resource, queue = new ResourceQueue());
        queue.All.Add(token);
        if (ticket.Kind != TicketKind.Read)
            queue.NotReading.Add(token);
    }

    /// <summary>Whether the indexed request with the given fencing token has acquired its resource.</summary>
    public bool IsAdmitted(Ticket ticket, long token)
    {
        var queue = _queues[ticket.Resource];
        return ticket.Kind switch
        {
            TicketKind.Permit => queue.All.Count <= ticket.Permits || (token != queue.All.Max && token <= queue.All.ElementAt(ticket.Permits - 1)),
            TicketKind.Read => queue.NotReading.Count == 0 || queue.NotReading.Min > token,
            _ => queue.All.Min == token,
        };
    }

    /// <summary>
    /// Returns whether a new request would be admitted immediately, given the indexed requests and the requests already planned for the
    /// current command batch. If so, increments the per-resource counts in <paramref name="planned"/>.
    /// </summary>
    public bool TryPlan(Ticket ticket, Dictionary<string, (int Total, int NonReaders)> planned)
    {
        if (!planned.TryGetValue(ticket.Resource, out var ahead) && _queues.TryGetValue(ticket.Resource, out var queue))
            ahead = (queue.All.Count, queue.NotReading.Count);
        var isReader = ticket.Kind == TicketKind.Read;
        if (isReader ? ahead.NonReaders > 0 : ahead.Total >= Math.Max(1, ticket.Permits))
            return false;
        planned[ticket.Resource] = (ahead.Total + 1, ahead.NonReaders + (isReader ? 0 : 1));
        return true;
    }

    /// <summary>Registers a local request as waiting. <see cref="Remove"/> returns its claim once it is admitted.</summary>
    public void Wait(Ticket ticket, Claim claim) => _queues[ticket.Resource].Waiting[claim.FencingToken] = (ticket, claim);

    /// <summary>Removes a request that has left the table, and returns the waiting claims that are now admitted.</summary>
    public IReadOnlyList<Claim> Remove(ulong session, ulong request)
    {
        if (!_positions.Remove((session, request), out var position))
            return [];
        var queue = _queues[position.Resource];
        queue.All.Remove(position.Token);
        queue.NotReading.Remove(position.Token);
        queue.Waiting.Remove(position.Token);
        if (queue.All.Count == 0)
            _queues.Remove(position.Resource);
        var admitted = queue.Waiting.TakeWhile(waiter => IsAdmitted(waiter.Value.Access, waiter.Key)).ToList();
        admitted.ForEach(waiter => queue.Waiting.Remove(waiter.Key));
        return admitted.ConvertAll(static waiter => waiter.Value.Claim);
    }

    public void Clear()
    {
        _queues.Clear();
        _positions.Clear();
    }

    public void Load(LockTableCore table)
    {
        foreach (var request in table.Sessions.SelectMany(session => table.RequestsOf(session.Id)).Where(static request => request.Token > 0))
            Add(request.Session, request.Number, request.Name, request.Token);
    }

    /// <summary>The fencing tokens of the requests for one resource. Non-readers are writers and semaphore requests.</summary>
    private sealed class ResourceQueue
    {
        public SortedSet<long> All { get; } = [];

        public SortedSet<long> NotReading { get; } = [];

        public SortedDictionary<long, (Ticket Access, Claim Claim)> Waiting { get; } = [];
    }
}
