using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Groups.Releases;

internal static class ReturningHosts
{
    /// <summary>Starts a host that may have been down since a crash.</summary>
    public static async Task ReturnAsync(this StoredWorld stored, StoredWorld.Host host)
    {
        try
        {
            await stored.StartAsync(host);
        }
        catch (TimeoutException) when (host.Running is not null)
        {
            // A peer's catalog sync waits for its dial to the crashed process. The new process has synced in the other direction.
        }
    }
}
