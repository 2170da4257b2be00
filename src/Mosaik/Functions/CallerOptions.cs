using Mosaik.Networking;

namespace Mosaik.Functions;

/// <summary>The options of a caller of a function.</summary>
public sealed record CallerOptions
{
    /// <summary>The time allowed for a call, including the wait for a handler: at most 30 days. The default is 30 seconds, or 30 minutes under a debugger.</summary>
    public TimeSpan Timeout { get; init => (field, HasTimeout) = (value, true); } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The maximum number of this node's calls of the function that wait for a free handler. A further call fails immediately with
    /// <see cref="CallOutcome.NotStarted"/>. The default is 10,000.
    /// </summary>
    public int MaxWaitingCalls { get; init; } = 10_000;

    internal bool HasTimeout { get; private init; }

    internal void Validate()
    {
        OptionCheck.RequirePositiveUpToDays(30, Timeout);
        OptionCheck.RequireAtLeast(MaxWaitingCalls, 1);
    }
}
