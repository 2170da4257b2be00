// Nodes that share a map. The first one prints its address; give it to the others:
//
//   dotnet run
//   dotnet run -- ADDRESS
//   dotnet run -- --data DIR ADDRESS    persists the identity and the map; use a separate directory for each node
using System.Runtime.InteropServices;
using System.Text.Json.Serialization;
using Mosaik;
using Mosaik.Primitives;

// On Ctrl+C, SIGTERM or a closed console window, the node leaves the network gracefully before the program exits.
using var stop = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Leave);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Leave);
using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Leave);

var (data, members) = args is ["--data", var directory, .. var rest] ? (directory, rest) : (null, args);

// Values are JSON, so their types can change from release to release.
var options = new NetworkOptions { DataDirectory = data, Format = DatumFormat.Json(NodeJson.Default) };
await using var network = await Network.StartAsync("MosaikNode1", options);
Console.WriteLine($"join with: {network.Local.Address}");
try
{
    foreach (var member in members)
        await network.SyncWithAsync(EndpointAddress.Parse(member), stop.Token);

    await using var visits = network.Collections.Map<PeerId, Visit>("visits");
    await visits.When.Online().WaitAsync(stop.Token); // the first node waits a few seconds for other nodes
    await visits.SetAsync(network.Local.Id, new Visit(Environment.MachineName, DateTimeOffset.UtcNow), stop.Token);
    await foreach (var update in visits.WatchAsync(stop.Token))
        Console.WriteLine($"{update.Snapshot.Count} visits, last from {update.Snapshot.Values.MaxBy(visit => visit.At)}");
}
catch (OperationCanceledException)
{
    Console.WriteLine("leaving");
}

void Leave(PosixSignalContext signal)
{
    signal.Cancel = true;
    stop.Cancel();
    if (OperatingSystem.IsWindows() && signal.Signal != PosixSignal.SIGINT)
        Thread.Sleep(TimeSpan.FromSeconds(4)); // Windows terminates the process when this returns
}

internal sealed record Visit(string Machine, DateTimeOffset At);

[JsonSourceGenerationOptions(IncludeFields = true, UseStringEnumConverter = true)] // stored values keep their meaning when an enum is renumbered
[JsonSerializable(typeof(Visit))]
internal sealed partial class NodeJson : JsonSerializerContext;
