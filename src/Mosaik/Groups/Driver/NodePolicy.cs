using Mosaik.Groups.Driver.Ports;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Settings that apply to all groups of a node, and that its allowances, its host or a test determine.</summary>
internal sealed record NodePolicy
{
    private static readonly TimeSpan ClockPollInterval = TimeSpan.FromMilliseconds(25);

    private readonly long _startTimestamp; // the timestamp of ApplicationTime when that property was set

    /// <summary>The names of the groups and collections that the .NET host registers, or null without a host.</summary>
    public IReadOnlySet<string>? RegisteredNames { get; init; }

    /// <summary>Whether a local read may return incomplete data, instead of throwing until its collection has come online for the first time.</summary>
    public bool AllowsEarlyReads { get; init; }

    /// <summary>Whether the application accepts that the log of a state machine without snapshots grows without bound.</summary>
    public bool AllowsLongLogs { get; init; }

    /// <summary>Whether jobs, function calls and lock holders get read scopes, because the host has enabled read-your-writes.</summary>
    public bool UsesReadYourWrites { get; init; }

    /// <summary>Whether the host serves web requests that should have read scopes, but lacks the package that provides them.</summary>
    public bool LacksRequestScopes { get; init; }

    /// <summary>Where the deployment keeps its cluster id outside the data directories, or null.</summary>
    public IClusterRecord? ClusterRecord { get; init; }

    /// <summary>Whether a test runs the functions of transactions and updates one additional time, as a conflict does.</summary>
    public bool RepeatsFunctions { get; init; }

    /// <summary>Decides whether a test returns a completed job to its queue, as a crash before the completion does. Null outside such a test.</summary>
    public Func<(string Queue, string ConsumerGroup, long Number), bool>? ShouldRedeliver { get; init; }

    /// <summary>Whether a test makes the node activate feature levels only at their first use, as 0.3 does.</summary>
    public bool SkipsBaselineLevels { get; init; }

    /// <summary>Whether the application has promised not to modify the values of local reads, so that readers share them instead of getting copies.</summary>
    public bool AllowsSharedValues { get; init; }

    /// <summary>Whether this is a single node that no other replica can find.</summary>
    public bool IsSoleNode { get; init; }

    /// <summary>Whether this is a single node in the Development environment, whose process a debugger routinely kills.</summary>
    public bool IsDevelopment { get; init; }

    /// <summary>
    /// A test's clock for TTLs, delays and schedules, or null to use the node's clock. Elections, leases and timeouts never use this clock,
    /// because they must progress while the test's clock is paused.
    /// </summary>
    public TimeProvider? ApplicationTime { get; init => (field, _startTimestamp) = (value, value?.GetTimestamp() ?? 0); }

    public TimeSpan? ElapsedApplicationTime => ApplicationTime?.GetElapsedTime(_startTimestamp);

    /// <summary>Adjusts the options of each group before the node joins, or throws to refuse the group.</summary>
    public Func<GroupOptions, GroupOptions>? PrepareGroup { get; init; }

    /// <summary>Shortens a wait for a wall-clock time if <see cref="ApplicationTime"/> is set, because that clock can jump at any moment.</summary>
    public TimeSpan ClampDelay(TimeSpan delay) =>
        ApplicationTime is null ? delay : delay == Timeout.InfiniteTimeSpan ? ClockPollInterval : TimeMath.Min(delay, ClockPollInterval);
}
