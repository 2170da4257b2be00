using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Testing;

/// <summary>Tests that the names in a simulation's messages do not depend on other simulations, which have the same ids if their seeds are equal.</summary>
public sealed class SimulatedNamesTests
{
    [Theory]
    [InlineData(null), InlineData("first")]
    public void Another_world_with_the_same_seed_renames_no_node_and_no_group(string? nodeName)
    {
        using var first = new SimulatedWorld(seed: 0x4e414d45);
        using var second = new SimulatedWorld(seed: 0x4e414d45);
        var (node, group) = Start(first, nodeName, "orders");
        Assert.Equal((node, group), Start(second, "second", "invoices"));

        Assert.Equal(nodeName is null ? $"{node:S}" : $"first ({node:S})", FormatIn(first, node));
        Assert.Equal($"orders ({group:S})", FormatIn(first, group));
        Assert.Equal($"second ({node:S})", FormatIn(second, node));
        Assert.Equal($"invoices ({group:S})", FormatIn(second, group));
    }

    [Fact]
    public void A_test_sees_the_names_after_its_run()
    {
        using var world = new SimulatedWorld(seed: 0x4e414d46);
        var (node, group) = Start(world, "teller", "ledger");
        Assert.Equal($"teller ({node:S}) ledger ({group:S})", $"{node:N} {group:N}");
    }

    [Fact]
    public void A_world_sees_a_name_that_was_assigned_outside_any_run()
    {
        using var world = new SimulatedWorld();
        var node = SecretKey.Random(new SimulationRandom(0x4e414d47)).PeerId;
        node.SetDisplayName("outside");
        Assert.Equal($"outside ({node:S})", FormatIn(world, node));
    }

    [Fact]
    public void An_id_that_one_world_derived_from_a_name_has_that_name_in_another_world()
    {
        using var first = new SimulatedWorld();
        using var second = new SimulatedWorld();
        StoreId store = default;
        first.Run(() => Task.FromResult(store = StoreId.From("in-a-static-field")));
        Assert.Equal($"in-a-static-field ({store:S})", FormatIn(second, store));
    }

    private static (PeerId Node, GroupId Group) Start(SimulatedWorld world, string? nodeName, string groupName)
    {
        (PeerId, GroupId) ids = default;
        world.Run(async () =>
        {
            var node = await world.StartAsync("bank", new NetworkOptions { Name = nodeName });
            ids = (node.Local.Id, node.Groups.Join(GroupKey.FromSecret(nameof(SimulatedNamesTests)), new GroupOptions { Name = groupName }).Id);
        });
        return ids;
    }

    private static string FormatIn(SimulatedWorld world, IFormattable id)
    {
        var text = "";
        world.Run(() => Task.FromResult(text = id.ToString("N", formatProvider: null)));
        return text;
    }
}
