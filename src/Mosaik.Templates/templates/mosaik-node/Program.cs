// Nodes that share a map, and keep it on disk:
//
//   dotnet run         a single node, which meets no other node
//   dotnet run -- 1    a cluster of three nodes: also run it with 2 and with 3, each in its own terminal
using System.Text.Json.Serialization;
using Mosaik;
using Mosaik.Primitives;

var number = args.FirstOrDefault();
await using var network = await StartOrExitAsync(number is null ? "MosaikNode1-single" : "MosaikNode1", NetworkOptions.SafeDefaults with
{
    Reach = number is null ? Reach.Configured : Reach.ThisMachine, // on several hosts, set Key, Peers and BindAddresses instead
    Replicas = number is null ? 1 : 3, // the number of voters
    DataDirectory = Path.Combine("data", number ?? "single"), // each node needs its own directory
    Format = DatumFormat.Json(NodeJson.Default), // JSON lets types change between releases, and this context also works with Native AOT
});

// On Ctrl+C, SIGTERM or a closed console window, the node leaves the network gracefully before the program exits.
await network.RunAsync(async stop =>
{
    await using var visits = network.Collections.Map<PeerId, Visit>("visits");
    await visits.When.Online().WaitAsync(stop); // a new cluster waits until all its voters run
    await visits.SetAsync(network.Local.Id, new Visit(Environment.MachineName, DateTimeOffset.UtcNow), stop);
    await foreach (var update in visits.WatchAsync(stop))
        Console.WriteLine($"{update.Snapshot.Count} visits, last from {update.Snapshot.Values.MaxBy(visit => visit.At)}");
});

// An unhandled exception would abort the process, so a refused start would look like a crash.
static async Task<Network> StartOrExitAsync(string name, NetworkOptions options)
{
    try
    {
        return await Network.StartAsync(name, options);
    }
    catch (MosaikException error)
    {
        Console.Error.WriteLine($"The node cannot start. {error.Message}");
        Environment.Exit(78); // EX_CONFIG in sysexits.h
        throw;
    }
}

internal sealed record Visit(string Machine, DateTimeOffset At);

[JsonSourceGenerationOptions(IncludeFields = true, UseStringEnumConverter = true)] // stored values keep their meaning when an enum is renumbered
[JsonSerializable(typeof(Visit))]
internal sealed partial class NodeJson : JsonSerializerContext;
