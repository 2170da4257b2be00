using System.Text;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Where the standard streams and the ends of a process differ between systems.</summary>
public sealed class SystemConsoleTests
{
    private static readonly string[] Common = ["--network", "e2e-console", "--listen", "127.0.0.1:0"];

    [Fact]
    public async Task Lines_end_as_the_system_ends_them_and_a_subscriber_ends_with_its_reader()
    {
        await using var subscriber = ToolProcess.MosaikUnread(["sub", .. Common, "--stream", "lines"]);
        await using var publisher = ToolProcess.Mosaik(["pub", .. Common, "--stream", "lines", "--peer", await subscriber.AddressAsync()]);
        await publisher.WriteLineAsync(">");
        await subscriber.FirstByteAsync();
        await publisher.WriteLineAsync("Grüße, 5 €\r\n\r\nin\rside\r\r\nlast");

        var expected = Encoding.UTF8.GetBytes(
            OperatingSystem.IsWindows() ? "\nGrüße, 5 €\n\nin\rside\r\nlast\n" : "\nGrüße, 5 €\r\n\r\nin\rside\r\r\nlast\n");
        Assert.Equal(expected, await subscriber.ReadUpToAsync("last\n"));
        subscriber.CloseOutput();
        await publisher.WriteLineAsync("for nobody");
        Assert.Equal(0, await subscriber.ExitAsync());
    }

    [Fact]
    public async Task A_node_says_goodbye_before_windows_ends_it()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), "other systems send signals, and leave the end to the process");
        await using var witness = ToolProcess.Mosaik(["peers", .. Common, "--watch", "--json", "--purge-after", "1h"]);
        var address = await witness.AddressAsync();
        foreach (var what in Enum.GetValues<ConsoleEvent>())
        {
            await using var node = ToolProcess.Mosaik(["bootstrap", .. Common, "--peer", address]);
            var id = (await node.AddressAsync()).Split('@')[0];
            await witness.OutputAsync(output => output.Contains(id, StringComparison.Ordinal), "the node to be listed");

            node.Raise(what);

            await witness.OutputAsync(
                output => output.Split('\n').Any(line => line.Contains(id, StringComparison.Ordinal) && line.Contains("removed", StringComparison.Ordinal)),
                $"the goodbye after {what}");
        }
    }
}
