using Mosaik.Functions.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>The handlers and callers of one node, for its status.</summary>
internal sealed record FunctionsSnapshot(HandlerSnapshot[] Handlers, CallerSnapshot[] Callers);

/// <summary>The counters of a handler. A standby handler waits for this node to become the leader of a group.</summary>
internal sealed record HandlerSnapshot(
    UniqueId Id, string Name, string Format, bool IsIdempotent, bool IsStandby, int Capacity, int Running, long Served, long Failed, long Refused)
{
    public CallActivity Activity { get; init; } = CallActivity.None;
}

/// <summary>The counters of a caller. The problem explains why no handler is available, and is otherwise null.</summary>
internal sealed record CallerSnapshot(UniqueId Id, string Name, int Handlers, int Waiting, int Running, long Succeeded, long Failed, string? Problem)
{
    /// <summary>The age of the oldest call that waits for a handler.</summary>
    public TimeSpan OldestWait { get; init; }

    /// <summary>The number of calls that have failed in a row, or 0 if the last failure is more than a minute old.</summary>
    public long RecentFailures { get; init; }

    public CallActivity Activity { get; init; } = CallActivity.None;
}
