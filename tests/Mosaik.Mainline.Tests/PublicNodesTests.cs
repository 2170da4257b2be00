namespace Mosaik.Mainline.Tests;

/// <summary>The public DHT is opt-in for users: no test, sample, benchmark or script may bootstrap from it.</summary>
public sealed class PublicNodesTests
{
    private static readonly string[] Mentions =
    [
        nameof(NetworkOptions.PublicDhtNodes), "--dht public", "\"--dht\", \"public\"", "DhtNodes=public", "DhtNodes:0=public",
        .. NetworkOptions.PublicDhtNodes.Select(static n => n.Split(':')[0]),
    ];

    [Fact]
    public void The_internet_preset_names_the_public_dht_nodes() =>
        Assert.Equal(NetworkOptions.PublicDhtNodes, new NetworkOptions { Reach = Reach.Internet }.DhtNodes);

    [Fact]
    public void No_test_sample_or_script_uses_the_public_dht_nodes()
    {
        var files = new[] { "tests", "samples", "bench", "eng", ".ci" }.Select(static f => Repository.PathOf(f)).Where(Directory.Exists)
            .SelectMany(static f => Directory.EnumerateFiles(f, "*", SearchOption.AllDirectories)).ToList();
        Assert.True(files.Count > 100, "the files of the repository were not found");
        var found = files.Where(static f => Path.GetExtension(f) is ".cs" or ".sh" or ".py" or ".json" or "")
            .Where(static f => File.ReadAllText(f) is var text && Array.Exists(Mentions, m => text.Contains(m, StringComparison.Ordinal)))
            .Select(static f => Path.GetFileNameWithoutExtension(f));
        // These tests only check the options and never connect to the public nodes.
        Assert.Subset(new HashSet<string> { nameof(PublicNodesTests), nameof(DhtSearchTests) }, found.ToHashSet());
    }
}
