using Mosaik.Collections;
using Mosaik.Testing;

namespace Recipes;

/// <summary>Tracks who is online. Each connection has its own row, so a user who closes one of two browser tabs stays online.</summary>
internal sealed class Presence(Table<(string Room, string Connection), string> users)
{
    // Call this on the replica that holds the connection. The row expires with that replica, so a crash needs no cleanup code.
    public async Task ConnectAsync(string room, string connection, string user) =>
        await users.SetAsync((room, connection), user, RowLifetime.ThisProcess);

    public async Task DisconnectAsync(string room, string connection) => await users.RemoveAsync((room, connection));

    public async Task<string[]> ListAsync(string room)
    {
        await users.CatchUpAsync(); // includes a user who has just connected to another replica
        return [.. users.StartingWith(room).Select(row => row.Value).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];
    }
}

internal static class PresenceDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<Presence>(world, node => new(node.Collections.Table<(string, string), string>("presence"))).StartAsync();
        await cluster[0].ConnectAsync("lobby", "laptop", "ann");
        await cluster[1].ConnectAsync("lobby", "desktop", "bob");
        await cluster[2].ConnectAsync("lobby", "phone", "ann");
        await cluster[2].ConnectAsync("lobby", "tablet", "eve");
        await cluster[2].DisconnectAsync("lobby", "tablet");
        Check.That(await cluster[0].ListAsync("lobby") is ["ann", "bob"], "Ann and Bob are online, and Eve has left.");

        await cluster.CrashOldestAsync();
        Check.That(await cluster[2].ListAsync("lobby") is ["ann", "bob"], "Ann stays online when one of her two replicas crashes.");
        await cluster.CrashOldestAsync();
        Check.That(await cluster[2].ListAsync("lobby") is ["ann"], "Bob is offline after his replica has crashed.");
        await cluster.CrashOldestAsync();
        Check.That(await cluster[2].ListAsync("lobby") is [], "The room is empty after the third crash.");
    }
}
