namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>
/// The inner exception of a failure that stops a group because of another release's data. Its message is a clause without application
/// data, so the readiness check can show it.
/// </summary>
internal sealed class UnknownDataException(string message, Exception? cause = null) : Exception(message, cause)
{
    /// <summary>Describes a part of a command or snapshot (the <paramref name="source"/>) that this release does not know.</summary>
    public static UnknownDataException Create(string source, string part, bool canBeDiscarded) => new(
        $"{source} uses {part}, which this release does not know. Run the release that has added it"
        + (canBeDiscarded ? ". To discard a property instead, name it in [IntendedChange] on its class" : ""));
}
