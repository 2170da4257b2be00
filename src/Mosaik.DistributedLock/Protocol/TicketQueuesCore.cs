namespace Mosaik.DistributedLock.Protocol;

/// <summary>An index of the tickets in the table, which decides when a ticket of this process holds its resource.</summary>
/// <remarks>
/// The decision depends only on earlier tickets, and those can only leave. It is therefore safe even if this node's table lags behind.
/// The capacity of the table bounds the index.
/// </remarks>
internal sealed class TicketQueuesCore
{
    private readonly Dictionary<string, ResourceQueue> _queues = new(StringComparer.Ordinal);
    private readonly Dictionary<(ulong Session, ulong Request), (string Resource, long Token)> _positions = [];

    /// <summary>Records a request that the table has granted, if it is a ticket. It may be recorded again.</summary>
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

    /// <summary>Whether a recorded ticket holds its resource.</summary>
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

    /// <summary>Counts a new ticket among those of a batch, unless the recorded and the planned tickets would keep it from being admitted.</summary>
    public bool TryPlan(Ticket ticket, Dictionary<string, (int All, int NotReading)> planned)
    {
        if (!planned.TryGetValue(ticket.Resource, out var ahead) && _queues.TryGetValue(ticket.Resource, out var queue))
            ahead = (queue.All.Count, queue.NotReading.Count);
        var isReader = ticket.Kind == TicketKind.Read;
        if (isReader ? ahead.NotReading > 0 : ahead.All >= Math.Max(1, ticket.Permits))
            return false;
        planned[ticket.Resource] = (ahead.All + 1, ahead.NotReading + (isReader ? 0 : 1));
        return true;
    }

    /// <summary>Registers a local claim, which <see cref="Remove"/> returns once its ticket is admitted.</summary>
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
        var admitted = queue.Waiting.TakeWhile(waiter => IsAdmitted(waiter.Value.Ticket, waiter.Key)).ToList();
        admitted.ForEach(waiter => queue.Waiting.Remove(waiter.Key));
        return admitted.ConvertAll(static waiter => waiter.Value.Claim);
    }

    public void Clear()
    {
        _queues.Clear();
        _positions.Clear();
    }

    /// <summary>Records the tickets of a loaded table.</summary>
    public void Load(LockTableCore table)
    {
        foreach (var request in table.Sessions.SelectMany(session => table.RequestsOf(session.Id)).Where(static request => request.Token > 0))
            Add(request.Session, request.Number, request.Name, request.Token);
    }

    /// <summary>The tickets of one resource, by their tokens.</summary>
    private sealed class ResourceQueue
    {
        public SortedSet<long> All { get; } = [];

        public SortedSet<long> NotReading { get; } = [];

        public SortedDictionary<long, (Ticket Ticket, Claim Claim)> Waiting { get; } = [];
    }
}
