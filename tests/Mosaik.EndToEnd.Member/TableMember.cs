using System.Net;
using Mosaik.Collections;

namespace Mosaik.EndToEnd.Member;

/// <summary>One of three replicas of a table. The line "stop" on stdin stops its client, and any other line prints its rows.</summary>
internal static class TableMember
{
    public static async Task RunAsync(string name, string checkpoint, string[] peers)
    {
        await using var network = await OpenNode.StartAsync("e2e-table", new NetworkOptions
        {
            Replicas = 3,
            DataDirectory = Environment.GetEnvironmentVariable("MEMBER_DATA"),
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Peers = peers,
        });
        Console.WriteLine($"address {network.Local.Address}");
        var table = network.Collections.Table<string, string>("bank");
        var (client, isStopped) = (new TableClient(table, name, TimeProvider.System, Random.Shared.Next, Console.WriteLine), false);
        var (calls, watch) = (client.RunAsync(longestPause: 60, () => Volatile.Read(ref isStopped)), client.WatchAsync(checkpoint, longestPause: 30));
        while (await Task.Run(Console.In.ReadLine) is { } line && !watch.IsCompleted)
        {
            if (line == "stop")
            {
                Volatile.Write(ref isStopped, true);
                await calls;
            }

            Console.WriteLine(line == "stop" ? "stopped" : $"all {client.Dump()}");
        }

        await table.DisposeAsync();
        try
        {
            await watch;
        }
        catch (Exception error) when (error is CollectionClosedException or ObjectDisposedException)
        {
            // This is how a feed stops when its table is closed.
        }
    }
}
