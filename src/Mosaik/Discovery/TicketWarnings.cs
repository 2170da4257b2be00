using Mosaik.Networking;

namespace Mosaik.Discovery;

/// <summary>Implemented by ticket validators whose settings can admit more nodes than the user may expect.</summary>
internal interface ITicketWarningSource
{
    /// <summary>A description of the risk and how to fix it, or null if the settings are safe.</summary>
    string? Warning { get; }
}

/// <summary>Refuses an unsafe validator when an object that uses it is opened.</summary>
internal static class TicketWarnings
{
    /// <summary>Returns the validators, or throws if one of them has a warning.</summary>
    public static IReadOnlyList<ITicketValidator> ThrowIfUnsafe(this IReadOnlyList<ITicketValidator> validators) =>
        validators.OfType<ITicketWarningSource>().FirstOrDefault(static validator => validator.Warning is not null) is { Warning: { } warning }
            ? throw new MosaikConfigurationException("Tickets", $"contains an unsafe validator. {warning.TrimEnd('.')}")
            : validators;
}
