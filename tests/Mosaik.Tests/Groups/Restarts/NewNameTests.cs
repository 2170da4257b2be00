using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>What an application observes when it opens a definition beside related data, for each place that can hold the data.</summary>
public sealed class NewNameTests
{
    // The answers are those of a plain node, of a node with the safe defaults, and of a plain node with the strictness level 1.
    [Theory]
    [InlineData("disk", "group", "group", "Exists Exists Exists")]
    [InlineData("disk", "group", "group json", "Conflict Conflict Conflict")]
    [InlineData("disk", "group", "group repeatable", "Conflict Conflict Conflict")]
    [InlineData("disk", "group", "group v2", "Unready Conflict Unready")]
    [InlineData("disk", "group", "group v2 typed", "Unready Unready Unready")]
    [InlineData("disk", "group", "group v2 empty", "New New New")]
    [InlineData("disk", "group", "group rekeyed", "New New New")]
    [InlineData("disk", "group hosted", "group hosted v2", "Unready Conflict Unready")]
    [InlineData("disk", "group hosted", "group hosted rekeyed", "Conflict Conflict Conflict")]
    [InlineData("disk", "map", "map json", "Conflict Conflict Conflict")]
    [InlineData("disk", "map", "map secret", "Conflict Conflict Conflict")]
    [InlineData("disk", "map secret", "map rekeyed", "LeftBehind Conflict LeftBehind")]
    [InlineData("peer", "group", "group json", "Conflict Conflict Conflict")]
    [InlineData("peer", "group", "group repeatable", "Conflict Conflict Conflict")]
    [InlineData("peer", "group", "group v2", "New New New")]
    [InlineData("peer", "group hosted", "group json", "New New New")]
    [InlineData("peer", "group hosted", "group json available", "New New New")]
    [InlineData("peer", "map", "map secret", "New Conflict New")]
    [InlineData("backup", "map secret", "map rekeyed", "New Conflict New")]
    [InlineData("backup", "group hosted", "group hosted v2", "New Conflict New")]
    [InlineData("restore", "group", "group", "Exists Exists Exists")]
    [InlineData("restore", "group", "group repeatable", "Conflict Conflict Conflict")]
    [InlineData("restore", "group", "group v2", "Conflict Conflict Conflict")]
    [InlineData("restore", "group hosted", "group hosted v2", "Conflict Conflict Conflict")]
    [InlineData("restore", "map", "map json", "Conflict Conflict Conflict")]
    [InlineData("restore", "map", "map json empty", "New New New")]
    public void Each_change_has_one_answer(string place, string before, string after, string answers)
    {
        NetworkOptions[] nodes = [new(), new() { Policy = new() { IsStrict = true } }, new() { StrictnessLevel = 1 }];
        Assert.Equal(answers, string.Join(' ', nodes.Select(node => Observe(place, before, after, node))));
    }

    private static string Observe(string place, string before, string after, NetworkOptions options)
    {
        var (directory, answer) = (Directory.CreateTempSubdirectory(), "");
        options = place switch
        {
            "disk" => options with { Replicas = 1, DataDirectory = directory.FullName, SecretKey = SecretKey.FromText("the stored node") },
            "peer" => options with { Replicas = 1 },
            _ => options with { Replicas = 1, Backup = new Uri(directory.FullName).AbsoluteUri },
        };
        using (var world = new SimulatedWorld())
            world.Run(async () => answer = await ObserveAsync(world, place, before, after, options));
        directory.Delete(recursive: true);
        return answer;
    }

    private static async Task<string> ObserveAsync(SimulatedWorld world, string place, string before, string after, NetworkOptions options)
    {
        var node = await world.StartAsync("shop", options);
        await node.Collections.Map<int, int>("other").SetAsync(1, 1); // tells a second node that it belongs to this cluster
        var earlier = Open(node, before);
        await WaitAsync();
        await earlier.Write();
        await WaitAsync();
        if (place is "disk" or "restore")
            await node.DisposeAsync();

        node = await world.StartAsync("shop", place == "restore" ? options with { RestoreFrom = options.Backup } : options);
        node.Collections.Map<int, int>("other");
        await WaitAsync();
        var later = Open(node, after);
        await WaitAsync();
        if (!later.IsOnline())
            return "Conflict";
        if (!node.CheckReadiness().IsReady)
            return "Unready";
        if (await later.HasData())
            return "Exists";
        return node.Local.Findings.GetFindings().Any(static finding => finding is { Code: "unopened-data", Level: FindingLevel.Degraded }) ? "LeftBehind" : "New";

        Task WaitAsync() => world.DelayAsync(TimeSpan.FromSeconds(40));
    }

    private static (Func<bool> IsOnline, Func<Task> Write, Func<Task<bool>> HasData) Open(Network node, string definition)
    {
        var words = definition.Split(' ').ToHashSet(StringComparer.Ordinal);
        var (format, allowsEmptyStart) = (words.Contains("json") ? DatumFormat.Json() : null, words.Contains("empty"));
        if (words.Contains("map"))
        {
            var secret = words.Contains("secret") ? UniqueId.From("a") : words.Contains("rekeyed") ? UniqueId.From("b") : default(UniqueId?);
            var map = node.Collections.Map<int, int>("stock", new() { Format = format, Secret = secret, AllowEmptyStart = allowsEmptyStart });
            return (() => map.When.Online().IsMet, async () => await map.SetAsync(1, 1), () => Task.FromResult(map.Count > 0));
        }

        var signature = words.Contains("v2") ? "v2" : "v1";
        IStateMachine<long, Unit, long> machine = words.Contains("typed") ? new TypedTally(signature) : new Tally(signature);
        var group = node.Groups.Join(words.Contains("rekeyed") ? GroupKey.FromSecret("another key") : StoredWorld.Key, machine, new GroupOptions
        {
            Format = format,
            AllowEmptyStart = allowsEmptyStart,
            RepeatableCalls = words.Contains("repeatable"),
            IsHosted = words.Contains("hosted"),
            Name = words.Contains("hosted") ? "tally" : null,
            Safety = words.Contains("available") ? Safety.Available : node.Groups.DefaultSafety,
        });
        return (() => group.IsOnline, async () => await group.ExecuteAsync(1), async () => (await group.QueryAsync(default)).Result > 0);
    }
}
