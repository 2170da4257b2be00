using System.IO.Compression;
using Mosaik.Collections;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>
/// Directories whose map was converted from <c>Available</c> and then resized open in every later version. The archive is never written
/// again: when this fails, the code has to change.
/// </summary>
public sealed class ResizedFormatTests : IDisposable
{
    private static readonly int[] Keys = [0, 1, 2];

    private readonly GroupWorld _world = new();
    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-resized-").FullName;

    public void Dispose()
    {
        _world.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public void The_recorded_directories_open() => _world.Run(async () =>
    {
        ZipFile.ExtractToDirectory(Repository.Vectors("data-format-1-resized.zip"), _root);
        await DeployAsync(replicas: 2, ReadAsync);
    });

    [Fact]
    public void The_directories_of_this_version_open() => _world.Run(async () =>
    {
        foreach (var replicas in Keys)
            await DeployAsync(replicas, async map => await map.SetAsync(replicas, $"written with {replicas} voters"));
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_RESIZED_DATA") is { } archive)
            ZipFile.CreateFromDirectory(_root, archive);
        await DeployAsync(replicas: 2, ReadAsync);
    });

    private static async Task ReadAsync(Map<int, string> map)
    {
        await map.SetAsync(-1, "still writable");
        Assert.Equal(Keys.Select(static key => $"written with {key} voters"), Keys.Select(key => map[key]));
    }

    /// <summary>Starts as many nodes as voters, uses the map once all of them vote, and stops them. Zero stands for no quorum.</summary>
    private async Task DeployAsync(int replicas, Func<Map<int, string>, Task> use)
    {
        List<Network> nodes = [];
        for (var i = 0; i < Math.Max(1, replicas); i++)
        {
            var directory = Path.Combine(_root, $"node{i}");
            nodes.Add(await _world.Discovery.StartAsync(network: "resized", configure: options => options with
            {
                SecretKey = null,
                Replicas = replicas == 0 ? null : replicas,
                DataDirectory = directory,
                Disk = new DiskOverrides { Limits = new JournalLimits { Segments = new(8 * JournalBlock.Size, 8 * JournalBlock.Size) } },
            }));
        }

        var maps = nodes.ConvertAll(static node => node.Collections.Map<int, string>("map"));
        await _world.DiscoverAsync([.. nodes]);
        await _world.UntilAsync(
            () => maps.TrueForAll(static map => map.When.Online().IsMet) && maps[0].SharedInstance.Group.When.Status.Current.Voters.Count == replicas,
            90,
            $"the map is online with {replicas} voters");
        await use(maps[^1]);
        await Task.WhenAll(nodes.Select(static node => node.DisposeAsync().AsTask()));
    }
}
