using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Mosaik.Networking;

namespace Mosaik.Discovery;

/// <summary>Implemented by ticket validators that can warn about settings that admit more nodes than the user may expect.</summary>
internal interface ITicketWarningSource
{
    /// <summary>A description of the risk and how to fix it, or null if the settings are safe.</summary>
    string? Warning { get; }
}

/// <summary>
/// Logs each validator's warning once, when the validator is first used. Validators have no logger, so they cannot do this themselves.
/// </summary>
internal static partial class TicketWarnings
{
    private static readonly ConditionalWeakTable<ITicketValidator, string> LoggedWarnings = [];

    public static IReadOnlyList<ITicketValidator> LogWarnings(this IReadOnlyList<ITicketValidator> validators, ILogger logger)
    {
        foreach (var validator in validators)
        {
            if (validator is ITicketWarningSource { Warning: { } warning } && LoggedWarnings.TryAdd(validator, warning))
                LogUnsafeValidator(logger, warning);
        }

        return validators;
    }

    /// <summary>Throws if a validator has a warning.</summary>
    public static void ThrowIfUnsafe(this IReadOnlyList<ITicketValidator> validators)
    {
        if (validators.OfType<ITicketWarningSource>().FirstOrDefault(static validator => validator.Warning is not null) is { Warning: { } warning })
            throw new MosaikConfigurationException("Tickets", $"contains an unsafe validator. {warning.TrimEnd('.')}");
    }

    [LoggerMessage(2310, LogLevel.Warning, "A ticket validator is unsafe. {Warning}", EventName = "Unsafe")]
    private static partial void LogUnsafeValidator(ILogger logger, string warning);
}
