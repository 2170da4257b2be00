using System.Text;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Standard streams and process termination, where operating systems differ.</summary>
[Slow]
public sealed class SystemConsoleTests
{
    private static readonly string[] Common = ["--network", "e2e-console", "--listen", "127.0.0.1:0"];

    [Fact]
    public async Task Line_endings_follow_the_platform_and_a_subscriber_exits_when_its_output_closes()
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

    [Theory]
    [InlineData(ConsoleEvent.ControlBreak)]
    [InlineData(ConsoleEvent.WindowClosed)]
    [InlineData(ConsoleEvent.Shutdown)]
    public async Task A_node_shuts_down_gracefully_before_windows_terminates_it(ConsoleEvent what)
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), "other systems send signals, and leave the end to the process");
        await using var node = ToolProcess.Mosaik(new Dictionary<string, string> { ["MOSAIK_LOG"] = "info" }, ["bootstrap", .. Common]);
        await node.AddressAsync();

        node.Raise(what);

        await node.ExitAsync();
        Assert.Matches(@"\[1003\] Network \S+ stopped", node.Errors);
    }
}
