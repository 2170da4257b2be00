using System.IO.Compression;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>
/// Every later release must open data directories that were written by the first release of their format. Never regenerate the archive: if
/// this test fails, fix the code. A new format gets a new archive, created by <see cref="WriteAsync"/>.
/// </summary>
public sealed class FormatTests : IDisposable
{
    private const int Count = 40;

    private static readonly string[] All = [.. Enumerable.Range(0, Count).Select(static i => $"line {i} ✓")];

    private readonly GroupWorld _world = new();
    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-format-").FullName;

    public void Dispose()
    {
        _world.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public void Directories_of_format_1_are_opened() => _world.Run(async () =>
    {
        ZipFile.ExtractToDirectory(Repository.Vectors("data-format-1.zip"), _root);
        await ReadAsync();
    });

    [Fact]
    public void Directories_written_by_this_version_are_opened() => _world.Run(async () =>
    {
        await WriteAsync();
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_DATA") is { } archive)
            ZipFile.CreateFromDirectory(_root, archive);
        await ReadAsync();
    });

    /// <summary>Writes the directories of two nodes, with every kind of snapshot and record.</summary>
    private async Task WriteAsync()
    {
        var (a, b) = await StartAsync(allowBootstrap: true);
        for (var i = 0; i < Count; i++)
        {
            await a.Replayed.ExecuteAsync(All[i]);
            await b.Saved.ExecuteOnceAsync(All[i], UniqueId.From(All[i]));
            await a.Map.SetAsync(All[i], i);
            await b.Queue.SetAsync(-i, All[i], i);
            await _world.DelayAsync(0.05);
        }

        await _world.DelayAsync(3);
        await Task.WhenAll(a.Node.DisposeAsync().AsTask(), b.Node.DisposeAsync().AsTask());
    }

    private async Task ReadAsync()
    {
        Assert.All(Directory.GetDirectories(Path.Combine(_root, "a", "groups")), static f => Assert.NotEmpty(Directory.GetFiles(f, "*.state")));
        var (a, b) = await StartAsync(allowBootstrap: false);
        await a.Saved.ExecuteOnceAsync(All[0], UniqueId.From(All[0]));
        foreach (var member in new[] { a, b })
        {
            Assert.Equal(string.Join('\n', All), (await member.Replayed.QueryAsync(default)).Result);
            Assert.Equal(string.Join('\n', All), (await member.Saved.QueryAsync(default)).Result);
            Assert.Equal(Enumerable.Range(0, Count), All.Select(line => member.Map[line]));
            Assert.Equal(All.Order(StringComparer.Ordinal), member.Queue.Select(static entry => entry.Key).Order(StringComparer.Ordinal));
            Assert.True(member.Replayed.IsDurable);
        }

        await Task.WhenAll(a.Node.DisposeAsync().AsTask(), b.Node.DisposeAsync().AsTask());
    }

    private async Task<(Member A, Member B)> StartAsync(bool allowBootstrap)
    {
        var (a, b) = (await StartAsync("a", allowBootstrap), await StartAsync("b", allowBootstrap));
        await _world.DiscoverAsync(a.Node, b.Node);
        await _world.UntilAsync(() => a.IsOnline && b.IsOnline, 30, "all are online");
        return (a, b);
    }

    private async Task<Member> StartAsync(string name, bool allowBootstrap)
    {
        var small = new JournalLimits { Segments = new(8 * JournalBlock.Size, 8 * JournalBlock.Size), SnapshotAfterBytes = 15 * JournalBlock.Size };
        var node = await _world.Discovery.StartAsync(network: "format one", configure: options => options with
        {
            SecretKey = null,
            DataDirectory = Path.Combine(_root, name),
            Disk = new DiskOverrides { Limits = small },
        });
        var two = GroupOptions.Replicas(2) with { AllowBootstrap = allowBootstrap };
        return new Member(
            node,
            node.Groups.Join(GroupKey.FromSecret("replayed"), new Lines(usesSnapshots: false), two),
            node.Groups.Join(GroupKey.FromSecret("saved"), new Lines(usesSnapshots: true), two with { RepeatableCalls = true }),
            node.Collections.Map<string, int>("map", new CollectionOptions { AllowBootstrap = allowBootstrap }),
            node.Collections.PriorityQueue<int, string, int>("queue", options: new CollectionOptions { Safety = two.Safety, AllowBootstrap = allowBootstrap }));
    }

    private sealed record Member(
        Network Node, Group<string, Unit, string> Replayed, Group<string, Unit, string> Saved, Map<string, int> Map,
        PriorityQueue<int, string, int> Queue)
    {
        public bool IsOnline => Replayed.IsOnline && Saved.IsOnline && Map.When.Online().IsMet && Queue.When.Online().IsMet;
    }
}
