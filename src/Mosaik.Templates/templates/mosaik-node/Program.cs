// Nodes that share a map, and keep it on disk. Run "dotnet run -- NAME" in any number of terminals. "mosaik reset MosaikNode1" deletes the map.
using System.Text.Json.Serialization;
using Mosaik;
using Mosaik.Primitives;

// On several hosts, also set Key, Peers, BindAddresses, Replicas = 3 and DataDirectory = "data".
await using var network = await StartOrExitAsync("MosaikNode1", new NetworkOptions
{
    Format = DatumFormat.Json(NodeJson.Default), // a generated context lets JSON work with Native AOT
});

// On Ctrl+C, SIGTERM or a closed console window, the node leaves the network gracefully before the program exits.
await network.RunAsync(async stop =>
{
    await using var visits = network.Collections.Map<string, Visit>("visits");
    await visits.SetAsync(args.FirstOrDefault() ?? Environment.UserName, new Visit(Environment.MachineName, DateTimeOffset.UtcNow), stop);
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
