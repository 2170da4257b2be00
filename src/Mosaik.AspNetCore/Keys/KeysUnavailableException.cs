using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Keys;

/// <summary>The map of the Data Protection keys waits for a roll-out to reach enough replicas.</summary>
internal sealed class KeysUnavailableException(string message) : MosaikException(message)
{
    public override bool IsTransient => true;
}
