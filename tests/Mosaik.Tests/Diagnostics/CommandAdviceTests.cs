using Mosaik.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Diagnostics;

/// <summary>A recommended command has the options that reach the network, and no secret.</summary>
public sealed class CommandAdviceTests
{
    private const string Key = "the network key of this test";

    [Theory]
    [InlineData("Run 'mosaik status'.", "Run 'mosaik status --network shop'. Note.")]
    [InlineData("see 'mosaik jobs dead mail' or 'mosaik top'", "see 'mosaik jobs dead mail --network shop' or 'mosaik top --network shop'. Note.")]
    [InlineData("Use 'mosaik jobs', 'mosaik backup list' or 'mosaik group list'.", null)]
    [InlineData("Run 'mosaik status --network other'.", null)]
    [InlineData("Run 'mosaik cluster recover", null)]
    public void Only_a_command_that_connects_is_completed(string text, string? expected) =>
        Assert.Equal(expected ?? text, new CommandAdvice(["--network shop"], "Note.").Complete(text));

    [Theory]
    [InlineData("mail", "mail --network shop"), InlineData("Ann's mail", "\"Ann's mail\" --network shop"), InlineData("$mail", "'$mail' --network shop")]
    [InlineData("Ann's $mail", "'Ann'\"'\"'s $mail' --network shop"), InlineData("-n", "--network shop -- \"-n\""), InlineData("--network", "--network shop -- \"--network\"")]
    [InlineData("a --network -- b", "\"a --network -- b\" --network shop"), InlineData("'mosaik top'", "\"'mosaik top'\" --network shop"), InlineData("", "\"\" --network shop")]
    public void A_quoted_name_survives_the_completion(string name, string expected) => Assert.Equal(
        $"Run 'mosaik jobs dead {expected}', or ask 'ops'.",
        new CommandAdvice(["--network shop"]).Complete($"Run 'mosaik jobs dead {CommandAdvice.FormatArguments(name)}', or ask 'ops'."));

    [Theory]
    [InlineData("shop", true), InlineData("Ann's $shop", false)]
    public void The_warning_about_a_lost_quorum_names_the_network_and_a_peer(string network, bool isPlain)
    {
        using var world = new SimulatedWorld(1);
        world.Run(async () =>
        {
            var log = new ListLogger();
            var options = new NetworkOptions { Replicas = 2, Key = Key };
            var (node, other) = (await world.StartAsync(network, options with { LoggerFactory = log }), await world.StartAsync(network, options));
            other.Collections.Map<string, int>("stock");
            await node.Collections.Map<string, int>("stock").When.Online();
            world.Crash(other);
            await world.DelayAsync(TimeSpan.FromMinutes(1));

            var text = log.Lines.Last(static line => line.Id == 4041).Text;
            var name = isPlain ? network : NetworkId.From(network).ToString();
            Assert.Contains($"'mosaik status --network {name} --peer {node.Local.Id}@{node.Local.Address.EndPoints.First()}'", text, StringComparison.Ordinal);
            Assert.EndsWith("MOSAIK_KEY.", text, StringComparison.Ordinal);
            Assert.DoesNotContain(log.Lines, static line => line.Text.Contains(Key, StringComparison.Ordinal));
        });
    }
}
