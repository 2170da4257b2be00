using Mosaik.Groups.Protocol.Calls;

namespace Mosaik.Groups;

/// <summary>Makes a group call wait for a leader and retry across leader changes, instead of failing with <see cref="GroupOfflineException"/>.</summary>
/// <remarks>
/// Retries preserve the order of a node's commands: while a command waits for a leader, later commands from the same node also wait.
/// </remarks>
public sealed record CallOptions
{
    /// <summary>
    /// Gets how long the call waits for a leader. The default is 15 seconds, and <see cref="System.Threading.Timeout.InfiniteTimeSpan"/>
    /// waits until the call is canceled. An attempt that a leader is processing is not interrupted; use a cancellation token for a hard limit.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is negative and not infinite.</exception>
    public TimeSpan Timeout
    {
        get;
        init => field = value >= TimeSpan.Zero || value == System.Threading.Timeout.InfiniteTimeSpan
            ? value
            : throw new ArgumentOutOfRangeException(nameof(value), value, "The timeout must be zero, positive or Timeout.InfiniteTimeSpan.");
    } = RetrySettings.DefaultTimeout;

    /// <summary>
    /// Gets which commands are submitted again. The default is <see cref="RetryPolicy.IfNotExecuted"/>. Queries and
    /// <c>ExecuteOnceAsync</c> are always safe to retry, and ignore this setting.
    /// </summary>
    public RetryPolicy Retry { get; init; }

    /// <summary>Serializes the commands again before a retry (see <see cref="RetrySettings.Rebuild"/>).</summary>
    internal Func<ReadOnlyMemory<byte>[]>? Rebuild { get; init; }
}
