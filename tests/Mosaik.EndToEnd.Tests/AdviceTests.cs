using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using Mosaik.Diagnostics;

namespace Mosaik.EndToEnd.Tests;

/// <summary>An advised command that is pasted into a shell acts on the object that the message names.</summary>
[Slow]
public sealed partial class AdviceTests
{
    [Fact]
    public async Task A_shell_reads_every_name_as_one_literal_argument()
    {
        string[] names =
        [
            "plain", "", "a  b", "Billing & Tax", "a;b|c>d", "*", "~", "#1", "{a,b}", "$HOME", "`echo a`", "$(echo a)", "Ann's", "Ann's $shop", "'", "'$'", "say \"a\"",
            "a!b", @"C:\keys", @"a\", @"a\\b", "a\\\nb", "\u2018$a\u2019", "\u201Ca\u201D", "B\u00FCro", "@a", "-n",
        ];
        var output = await RunShellAsync($"printf '[%s]' {CommandAdvice.FormatArguments(names)} {CommandAdvice.FormatOption("--from", "-a b")}");
        Assert.Equal($"[--][{string.Join("][", names)}][--from=-a b]", output);
    }

    [Fact]
    public async Task The_advice_of_the_status_removes_only_the_named_consumer_group()
    {
        await using var node = await ProtocolNode.StartAsync("e2e-advice", new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)], Replicas = 1 });
        string[] groups = ["Billing", "Billing & Tax", "--help", "Ann's $HOME"];
        var queue = node.Jobs.WorkQueue<int>("my orders", new() { ConsumerGroups = groups });
        await queue.EnqueueAsync(1);

        await using var status = ToolProcess.Mosaik("status", "--network", "e2e-advice", "--listen", "127.0.0.1:0", "--peer", $"{node.Local.Address}");
        await status.ExitAsync();
        var commands = RemovalRegex().Matches(status.Output).Select(static match => match.Groups["command"].Value).ToList();
        Assert.Equal(groups.Length, commands.Count);

        // A starting process can need more than the default wait of 15 s on a busy machine. The option must precede the advice's "--".
        const string Function = """mosaik() { noun=$1 verb=$2 && shift 2 && dotnet "$0" "$noun" "$verb" --wait 300s "$@"; }""";
        await RunShellAsync(string.Join('\n', [Function, .. commands.Where(static command => !command.Contains(" Billing ", StringComparison.Ordinal))]));
        await queue.EnqueueAsync(2); // the node has applied the removals when this later write returns
        Assert.Equal(["Billing"], queue.GetStatistics().ConsumerGroups.Where(static group => group.Waiting == 2).Select(static group => group.Name), StringComparer.Ordinal);
    }

    private static async Task<string> RunShellAsync(string script)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "needs a POSIX shell");
        using var process = Process.Start(new ProcessStartInfo("sh", ["-ec", script, Programs.Tool]) { RedirectStandardOutput = true })!; // sh exists
        var output = await process.StandardOutput.ReadToEndAsync().WaitAsync(BusyMachine.Timeout);
        await process.WaitForExitAsync();
        Assert.Equal(0, process.ExitCode);
        return output;
    }

    [GeneratedRegex("'(?<command>mosaik jobs remove-group .*)' if ", RegexOptions.NonBacktracking)]
    private static partial Regex RemovalRegex();
}
