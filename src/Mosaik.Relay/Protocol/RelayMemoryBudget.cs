namespace Mosaik.Relay.Protocol;

/// <summary>A memory limit shared by several send queues.</summary>
/// <param name="maxBytes">The limit in bytes.</param>
internal sealed class RelayMemoryBudget(long maxBytes)
{
    public long ReservedBytes { get; private set; }

    public bool TryReserve(int bytes)
    {
        if (ReservedBytes + bytes > maxBytes)
            return false;
        ReservedBytes += bytes;
        return true;
    }

    public void Release(int bytes) => ReservedBytes -= bytes;
}
