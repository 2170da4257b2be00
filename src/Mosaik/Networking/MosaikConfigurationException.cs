using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>An option has an invalid value. The exception is thrown before anything is started.</summary>
public sealed class MosaikConfigurationException : MosaikException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="property">
    /// The name of the option, including its options type, such as <c>NetworkOptions.OnlineTimeout</c>.
    /// </param>
    /// <param name="problem">
    /// A phrase that follows the option's name in the message, such as "must not be negative".
    /// </param>
    public MosaikConfigurationException(string property, string problem)
        : base($"{property} {problem}.") => Property = property;

    /// <summary>The name of the invalid option, such as <c>NetworkOptions.OnlineTimeout</c>.</summary>
    public string Property { get; }

    /// <summary>The data directory, if the problem is that another node uses it. A stack trace would only hide that message.</summary>
    internal string? LockedDirectory { get; init; }

    /// <summary>The rules for which settings are missing, so that the CLI can name its own options. Their type, <c>Allowances</c>, is above this module.</summary>
    internal Enum? UnmetRules { get; init; }

    /// <inheritdoc/>
    public override string ToString() => LockedDirectory is null ? base.ToString() : Message;
}
