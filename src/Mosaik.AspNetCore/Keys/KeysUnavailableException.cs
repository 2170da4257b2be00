using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Keys;

/// <summary>Thrown while the map of Data Protection keys is waiting for a roll-out to reach enough replicas.</summary>
internal sealed class KeysUnavailableException(string message) : MosaikException(message)
{
    public override bool IsTransient => true;
}
