using System.Diagnostics;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Tab completion in a shell that has loaded the CLI's completion script.</summary>
public sealed class CompletionTests
{
    [Theory, Slow]
    [InlineData("mosaik pe", "peers")]
    [InlineData("mosaik pub --lag", "--lagging")]
    [InlineData("mosaik pub --lagging s", "skip slow")]
    public async Task Bash_offers_what_the_tool_accepts(string line, string offered)
    {
        Assert.SkipWhen(!File.Exists("/bin/bash"), "uses bash");
        var script = $$"""
            mosaik() { dotnet '{{Programs.Tool}}' "$@"; }
            eval "$(mosaik completion bash)"
            COMP_LINE='{{line}}' COMP_POINT={{line.Length}} COMP_WORDS=({{line}}) COMP_CWORD={{line.Count(' ')}}
            _mosaik
            echo "${COMPREPLY[*]}"
            """;
        using var bash = Process.Start(new ProcessStartInfo("/bin/bash", ["-c", script]) { RedirectStandardOutput = true })!; // it exists
        var output = await bash.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await bash.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.Equal(offered, output.Trim());
    }
}
