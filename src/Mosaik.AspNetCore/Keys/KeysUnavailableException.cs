using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Keys;

/// <summary>Thrown during a rollout while too few replicas have opened the map that stores the Data Protection keys.</summary>
internal sealed class KeysUnavailableException(string message) : MosaikException(message)
{
    public override bool IsTransient => true;
}
