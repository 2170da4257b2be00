using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Keys;

/// <summary>Thrown while the map of the Data Protection keys is empty, and either too few replicas have opened it or the previous repository cannot be read.</summary>
internal sealed class KeysUnavailableException(string message, Exception? cause = null) : MosaikException(message, cause)
{
    public override bool IsTransient => true;
}
