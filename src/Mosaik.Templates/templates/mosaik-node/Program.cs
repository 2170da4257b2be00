// Nodes that share a map. The first one prints its address; give it to the others:
//
//   dotnet run
//   dotnet run -- ADDRESS
//   dotnet run -- --data DIR ADDRESS    persists the identity and the map; use a separate directory for each node
using System.Text.Json.Serialization;
using Mosaik;
using Mosaik.Primitives;

var (data, members) = args is ["--data", var directory, .. var rest] ? (directory, rest) : (null, args);

// Values are JSON, so their types can change from release to release.
var options = new NetworkOptions { DataDirectory = data, Format = DatumFormat.Json(NodeJson.Default), StrictnessLevel = 2 };
await using var network = await Network.StartAsync("MosaikNode1", options);
Console.WriteLine($"join with: {network.Local.Address}");

// On Ctrl+C, SIGTERM or a closed console window, the node leaves the network gracefully before the program exits.
await network.RunAsync(async stop =>
{
    foreach (var member in members)
        await network.SyncWithAsync(EndpointAddress.Parse(member), stop);

    await using var visits = network.Collections.Map<PeerId, Visit>("visits");
    await visits.When.Online().WaitAsync(stop); // the first node waits a few seconds for other nodes
    await visits.SetAsync(network.Local.Id, new Visit(Environment.MachineName, DateTimeOffset.UtcNow), stop);
    await foreach (var update in visits.WatchAsync(stop))
        Console.WriteLine($"{update.Snapshot.Count} visits, last from {update.Snapshot.Values.MaxBy(visit => visit.At)}");
});

internal sealed record Visit(string Machine, DateTimeOffset At);

[JsonSourceGenerationOptions(IncludeFields = true, UseStringEnumConverter = true)] // stored values keep their meaning when an enum is renumbered
[JsonSerializable(typeof(Visit))]
internal sealed partial class NodeJson : JsonSerializerContext;
