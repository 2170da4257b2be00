using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>The readiness of a cache or a broadcast: it is ready once it has joined the other replicas, and then stays ready.</summary>
/// <param name="time">The node's clock.</param>
/// <param name="isJoining">Returns whether this node is still connecting to the peers that have opened the same cache or broadcast.</param>
internal sealed class JoiningComponent(TimeProvider time, Func<bool> isJoining) : IReadinessComponent
{
    private readonly long _openedAt = time.GetTimestamp();
    private volatile bool _hasJoined;

    public required string Kind { get; init; }

    public required string Name { get; init; }

    public required bool AffectsReadiness { get; init; }

    /// <summary>Returns whether the other replicas' data has been copied. Null for a component without data.</summary>
    public Func<bool>? HasCopiedData { get; init; }

    /// <summary>Describes the component's state, as the reason why a wait for its data is pending.</summary>
    public string DescribeState(DiscoveryDriver discovery) =>
        WaitReasons.Join([((IReadinessComponent)this).Describe(CheckReadiness(discovery.Readiness.GetContext())), .. discovery.GetLikelyCauses()]);

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        if (_hasJoined)
            return ComponentReadiness.Ready;
        var readiness = readinessContext.EvaluateJoining(time.GetElapsedTime(_openedAt), isJoining());
        if (readiness.State != ComponentState.Ready)
            return readiness;
        if (HasCopiedData?.Invoke() == false)
            return ComponentReadiness.NotReady("is looking for the other replicas, or copying their entries");
        _hasJoined = true;
        return readiness;
    }
}
