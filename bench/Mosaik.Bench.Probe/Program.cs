using System.Net;
using Mosaik;
using Mosaik.Bench.Probe;

if (args is not [var name])
{
    Console.Error.WriteLine("This program is started by mosaik-bench run V1.");
    return 64;
}

await using var network = await OpenNode.StartAsync(name, new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)] });
Console.WriteLine($"address {network.Local.Address}");

// Reading the console blocks, so it must not occupy one of the pool's few threads.
var commands = new ProbeCommands(network);
await Task.Factory.StartNew(ReadCommands, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
return 0;

void ReadCommands()
{
    while (Console.ReadLine() is { } line)
        _ = Task.Run(() => commands.RunAsync(line));
}
