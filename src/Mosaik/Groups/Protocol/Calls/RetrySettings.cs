using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>The settings for retrying a command or query after a leader change.</summary>
/// <param name="Timeout">How long the call waits for a leader. Zero disables retries, and a negative value waits indefinitely.</param>
/// <param name="Policy">Whether the call is retried when its outcome is unknown.</param>
/// <param name="IsCumulative">
/// Whether the command would take effect twice if both sides of a partition executed it and later merged their writes. If so, the command's
/// absence from the local log is not enough to make a retry safe.
/// </param>
/// <param name="Rebuild">
/// Serializes the commands again before a retry, so that a batch can omit canceled operations. It must return the same number of commands.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RetrySettings(TimeSpan Timeout, RetryPolicy Policy, bool IsCumulative, Func<ReadOnlyMemory<byte>[]>? Rebuild = null)
{
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The format of the values in a collection's command, which is converted if the collection adopts another format while it waits.</summary>
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// Creates the settings for application-defined commands. Their semantics are unknown, so they are assumed to be cumulative.
    /// </summary>
    public static RetrySettings FromOptions(CallOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new(options.Timeout, options.Retry, IsCumulative: true, options.Rebuild);
    }
}
