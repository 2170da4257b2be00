using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;

namespace Mosaik.Discovery;

/// <summary>A validator whose settings may admit more nodes than its user expects.</summary>
internal interface ITicketWarning
{
    /// <summary>The risk and its fix, or null if there is none.</summary>
    string? Warning { get; }
}

/// <summary>Logs the warnings of validators, which have no logger, when a node first uses them.</summary>
internal static partial class TicketWarnings
{
    private static readonly ConditionalWeakTable<ITicketValidator, string> Logged = [];

    public static IReadOnlyList<ITicketValidator> LogWarnings(this IReadOnlyList<ITicketValidator> validators, ILogger logger)
    {
        foreach (var validator in validators)
        {
            if (validator is ITicketWarning { Warning: { } warning } && Logged.TryAdd(validator, warning))
                Unsafe(logger, warning);
        }

        return validators;
    }

    [LoggerMessage(2310, LogLevel.Warning, "A ticket validator is unsafe. {Warning}")]
    private static partial void Unsafe(ILogger logger, string warning);
}
