using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>The settings that a reader has left open, and the way to open the reader again with those of its writers.</summary>
/// <param name="Options">The options as the application has passed them.</param>
/// <param name="Formats">The formats that the reader can use. A chosen format, and a set, have one item.</param>
/// <param name="ChosenSafety">The safety mode of the reader's options or of the node's <c>Replicas</c>; null if neither sets one.</param>
/// <param name="ComputeBaseId">Returns the collection's group id without a safety mode for one of <paramref name="Formats"/>.</param>
/// <param name="Open">Opens a handle with other options.</param>
internal sealed record ReaderAdoption(
    CollectionOptions Options, DatumFormat?[] Formats, Safety? ChosenSafety, Func<DatumFormat?, GroupId> ComputeBaseId,
    Func<CollectionOptions, CollectionHandleContext> Open)
{
    /// <summary>Whether another reader has left the same settings open, so that both can move together.</summary>
    public bool IsEquivalentTo(ReaderAdoption? other) => other is not null && ChosenSafety == other.ChosenSafety && Formats.SequenceEqual(other.Formats);

    /// <summary>Joins the writers' group. Returns null if it has other types, or another format or safety mode than the reader can use.</summary>
    public CollectionInstance? TryOpen(DiscoveredGroup group)
    {
        foreach (var format in Formats)
        {
            try
            {
                // As in the CLI, only the kind of safety mode must match. The group's resolution then adopts the voter count.
                if (group.FindSafety(ComputeBaseId(format), ChosenSafety) is { } safety && (ChosenSafety ?? safety).GetType() == safety.GetType())
                    return Open(Options with { Format = format, Safety = ChosenSafety ?? safety, RequestedOptions = Options }).Instance;
            }
            catch (Exception error) when (error is NotSupportedException or MosaikException)
            {
                // The value type does not support this format, or the node refuses the group. The reader reports the conflict instead.
            }
        }

        return null;
    }
}
