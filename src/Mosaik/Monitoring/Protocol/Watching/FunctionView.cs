using Mosaik.Functions.Protocol;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>A function with its handlers and callers on all running nodes.</summary>
internal sealed record FunctionView(UniqueId Id, string Name, IReadOnlyList<FunctionParticipant> Participants)
{
    private const int MinComparedCalls = 5, SlowFactor = 3;

    private static readonly TimeSpan MinSlowdown = TimeSpan.FromMilliseconds(10);

    public long Capacity => GetParticipants(FunctionRole.Handler).Sum(static handler => handler.Counters?.Capacity ?? 0);

    public long Waiting => Participants.Sum(static participant => participant.Counters?.Waiting ?? 0);

    public double? Running => SumLargerSide(static participant => participant.Counters?.Running);

    public double? CallRate => SumLargerSide(static participant => participant.CallRate);

    public double? FailureRate => SumLargerSide(static participant => participant.FailureRate);

    /// <summary>The recent calls as the callers saw them, including waits and timeouts. If no caller reports any, the handlers' calls.</summary>
    public CallActivity Activity => field ??= CombineSide(isCaller: true) is { Calls: > 0 } callers ? callers : CombineSide(isCaller: false);

    public static List<FunctionView> Build(List<ObservedNode> nodes, NodeViewBuilder builder) =>
    [
        .. from node in nodes
           where node.View.State != NodeState.Unresponsive
           from entry in ReadParticipants(node, builder)
           group entry.Participant by entry.Id into function
           orderby function.Key
           let name = builder.ResolveName(function.Key, function.Select(static participant => participant.Counters?.Name))
           select new FunctionView(function.Key, name.Length > 0 ? name : function.Key.ToString("S", null), [.. function]),
    ];

    public IEnumerable<FunctionParticipant> GetParticipants(FunctionRole role) => Participants.Where(participant => participant.Role == role);

    /// <summary>Returns the reason of each calling node that avoids a handler.</summary>
    public List<AvoidReason> GetReasonsToAvoid(PeerId handler) =>
        [.. from caller in GetParticipants(FunctionRole.Caller) from entry in caller.Activity.Avoided where entry.Peer == handler select entry.Reason];

    /// <summary>Guesses which handlers are slow. A handler counts the calls of all callers, so this needs fewer calls than a caller's own verdict.</summary>
    public HashSet<PeerId> FindSlowHandlers()
    {
        // A handler that mostly fails is not compared, because its quick failures would make the healthy handlers look slow.
        var handlers = GetParticipants(FunctionRole.Handler)
            .Where(static handler => handler.Activity.Calls >= MinComparedCalls && handler.Activity.Failed < handler.Activity.Calls / 2.0)
            .Select(static handler => (handler.Node, Median: handler.Activity.GetPercentile(50))).OrderBy(static handler => handler.Median).ToList();
        var typical = handlers.ElementAtOrDefault((handlers.Count - 1) / 2).Median;
        return [.. from handler in handlers where handler.Median >= SlowFactor * typical && handler.Median - typical >= MinSlowdown select handler.Node];
    }

    private static IEnumerable<(UniqueId Id, FunctionParticipant Participant)> ReadParticipants(ObservedNode node, NodeViewBuilder builder)
    {
        var sample = node.CurrentSample;
        var reported = sample?.Report.Details?.Functions ?? [];
        foreach (var counters in reported.Where(static counters => Enum.IsDefined(counters.Role)))
        {
            var activity = sample?.Report.Details?.Calls.FirstOrDefault(f => f.Id == counters.Id && f.IsCaller == (counters.Role == FunctionRole.Caller)).Activity;
            var errorAt = sample?.ReceivedAt - (sample?.Report.Uptime - activity?.LastError?.At); // on the watcher's clock
            yield return (counters.Id, new(node.Id, counters.Role, counters, node.Samples.GetRate(s => Find(s)?.Calls), node.Samples.GetRate(s => Find(s)?.Failed))
            {
                Activity = activity ?? CallActivity.None,
                LastErrorAt = errorAt is { } time ? builder.ToWallClock(time) : null,
            });

            FunctionDetails? Find(StatusSample other) => other.Report.Details?.Functions.FirstOrDefault(f => f.Id == counters.Id && f.Role == counters.Role);
        }

        // A node without status reports, such as a Rust node, still announces its handlers.
        foreach (var id in node.Entry.Functions.Except(reported.Where(static f => f.Role != FunctionRole.Caller).Select(static f => f.Id)))
            yield return (id, new(node.Id, FunctionRole.Handler));
    }

    private CallActivity CombineSide(bool isCaller) =>
        CallActivity.Combine([.. from participant in Participants where (participant.Role == FunctionRole.Caller) == isCaller select participant.Activity]);

    // Handlers and callers count the same calls, but either side can include nodes that report nothing.
    private double? SumLargerSide(Func<FunctionParticipant, double?> getValue) => Participants.Where(participant => getValue(participant) is not null)
        .GroupBy(static participant => participant.Role == FunctionRole.Caller).Max(side => side.Sum(getValue));
}

/// <summary>A node's handler or callers of a function. The counters and the rates per second are null if they are unknown.</summary>
internal sealed record FunctionParticipant(PeerId Node, FunctionRole Role, FunctionDetails? Counters = null, double? CallRate = null, double? FailureRate = null)
{
    public CallActivity Activity { get; init; } = CallActivity.None;

    public DateTimeOffset? LastErrorAt { get; init; }
}
