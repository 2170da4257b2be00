namespace Mosaik.Relay.Protocol;

/// <summary>A memory limit shared by several send queues.</summary>
/// <param name="max">The limit in bytes.</param>
internal sealed class RelayBudget(long max)
{
    public long Taken { get; private set; }

    public bool TryTake(int bytes)
    {
        if (Taken + bytes > max)
            return false;
        Taken += bytes;
        return true;
    }

    public void Return(int bytes) => Taken -= bytes;
}
