using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>How a call is retried.</summary>
/// <param name="Timeout">How long it waits for a leader. Zero disables retries, and a negative value waits forever.</param>
/// <param name="Policy">Whether it is retried when its outcome is unknown.</param>
/// <param name="IsCumulative">
/// Whether it would count twice if both sides of a partition executed it and were merged. Its absence from this side's log then does not
/// justify a retry.
/// </param>
/// <param name="Rebuild">Returns the same number of encoded commands for a retry, so that a batch can omit what its callers have given up.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RetrySettings(TimeSpan Timeout, RetryPolicy Policy, bool IsCumulative, Func<ReadOnlyMemory<byte>[]>? Rebuild = null)
{
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The settings for commands of the application, of which nothing else is known.</summary>
    public static RetrySettings Of(CallOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new(options.Timeout, options.Retry, IsCumulative: true, options.Rebuild);
    }
}
