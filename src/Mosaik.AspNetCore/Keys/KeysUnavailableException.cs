using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Keys;

/// <summary>
/// Thrown when Data Protection keys are unavailable during a rollout, because too few replicas have opened the map that stores them.
/// </summary>
internal sealed class KeysUnavailableException(string message) : MosaikException(message)
{
    public override bool IsTransient => true;
}
