namespace Mosaik.DistributedLock.Protocol;

/// <summary>An index of the tickets in the table, which decides when a ticket of this process holds its resource.</summary>
/// <remarks>
/// The decision depends only on earlier tickets, and those can only leave. It is therefore safe even if this node's table lags behind.
/// The capacity of the table bounds the index.
/// </remarks>
internal sealed class TicketQueuesCore
{
    private readonly Dictionary<string, Line> _lines = new(StringComparer.Ordinal);
    private readonly Dictionary<(ulong Session, ulong Request), (string Resource, long Token)> _places = [];

    /// <summary>Records a request that the table has granted, if it is a ticket. It may be recorded again.</summary>
    public void Add(ulong session, ulong request, string name, long token)
    {
        if (Ticket.Parse(name) is not { } ticket || !_places.TryAdd((session, request), (ticket.Resource, token)))
            return;
        if (!_lines.TryGetValue(ticket.Resource, out var line))
            _lines.Add(ticket.Resource, line = new Line());
        line.All.Add(token);
        if (ticket.Kind != TicketKind.Read)
            line.NotReading.Add(token);
    }

    /// <summary>Whether a recorded ticket holds its resource.</summary>
    public bool IsAdmitted(Ticket ticket, long token)
    {
        var line = _lines[ticket.Resource];
        return ticket.Kind switch
        {
            TicketKind.Permit => line.All.Count <= ticket.Permits || (token != line.All.Max && token <= line.All.ElementAt(ticket.Permits - 1)),
            TicketKind.Read => line.NotReading.Count == 0 || line.NotReading.Min > token,
            _ => line.All.Min == token,
        };
    }

    /// <summary>Counts a new ticket among those of a batch, unless the recorded and the planned tickets would keep it from being admitted.</summary>
    public bool TryPlan(Ticket ticket, Dictionary<string, (int All, int NotReading)> planned)
    {
        if (!planned.TryGetValue(ticket.Resource, out var ahead) && _lines.TryGetValue(ticket.Resource, out var line))
            ahead = (line.All.Count, line.NotReading.Count);
        var isReader = ticket.Kind == TicketKind.Read;
        if (isReader ? ahead.NotReading > 0 : ahead.All >= Math.Max(1, ticket.Permits))
            return false;
        planned[ticket.Resource] = (ahead.All + 1, ahead.NotReading + (isReader ? 0 : 1));
        return true;
    }

    /// <summary>Registers a local claim, which <see cref="Remove"/> returns once its ticket is admitted.</summary>
    public void Wait(Ticket ticket, Claim claim) => _lines[ticket.Resource].Waiting[claim.FencingToken] = (ticket, claim);

    /// <summary>Removes a request that has left the table, and returns the waiting claims that are now admitted.</summary>
    public IReadOnlyList<Claim> Remove(ulong session, ulong request)
    {
        if (!_places.Remove((session, request), out var place))
            return [];
        var line = _lines[place.Resource];
        line.All.Remove(place.Token);
        line.NotReading.Remove(place.Token);
        line.Waiting.Remove(place.Token);
        if (line.All.Count == 0)
            _lines.Remove(place.Resource);
        var admitted = line.Waiting.TakeWhile(waiter => IsAdmitted(waiter.Value.Ticket, waiter.Key)).ToList();
        admitted.ForEach(waiter => line.Waiting.Remove(waiter.Key));
        return admitted.ConvertAll(static waiter => waiter.Value.Claim);
    }

    public void Clear()
    {
        _lines.Clear();
        _places.Clear();
    }

    /// <summary>Records the tickets of a loaded table.</summary>
    public void Load(LockTableCore table)
    {
        foreach (var request in table.Sessions.SelectMany(session => table.RequestsOf(session.Id)).Where(static request => request.Token > 0))
            Add(request.Session, request.Number, request.Name, request.Token);
    }

    /// <summary>The tickets of one resource, by their tokens.</summary>
    private sealed class Line
    {
        public SortedSet<long> All { get; } = [];

        public SortedSet<long> NotReading { get; } = [];

        public SortedDictionary<long, (Ticket Ticket, Claim Claim)> Waiting { get; } = [];
    }
}
