using System.Diagnostics;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>Writes the samples of the CLI's commands that have a data directory. <c>FrozenCliTests</c> opens them with the same options.</summary>
/// <param name="assembly">The CLI of the release.</param>
internal sealed class CliFreezer(string assembly)
{
    public static readonly string[] Forms = ["cli-map", "cli-table", "cli-bootstrap"];

    private static readonly string[] Node = ["--network", "frozen", "--listen", "127.0.0.1:0", "--node-name", "node"];

    /// <summary>Writes a data directory and a backup file. Returns the node's id, and then the acknowledged items.</summary>
    public async Task<string[]> WriteAsync(string root, string form, bool isKilled)
    {
        var (kind, data) = (form[FrozenSample.CliPrefix.Length..], Path.Combine(root, "data"));
        string[] command = kind switch
        {
            "map" => ["map", "watch", "prices", "--member", "--wait", "300s"],
            "table" => ["table", "watch", "prices", "--member", "--safety", "majority:1", "--wait", "300s"],
            _ => ["bootstrap"],
        };
        using var server = Start([.. command, "--data", data, .. Node]);
        var address = "";
        while (address.IndexOf('@', StringComparison.Ordinal) != 64)
            address = await server.StandardError.ReadLineAsync() ?? throw new InvalidOperationException($"The form {form} has printed no address.");

        List<string> lines = [address[..64]];
        foreach (var (key, value) in kind == "bootstrap" ? [] : new[] { ("apple", "12"), ("pear", "34"), ("plum", "56") })
        {
            await RunAsync([kind, "set", "prices", key, value, "--wait", "300s", "--peer", address, .. Node]);
            lines.Add($"{key}\t{value}");
        }

        await Freezer.EndAsync(server, isKilled, () => Process.Start("sh", ["-c", $"kill -TERM {server.Id}"]).Dispose());
        if (kind != "bootstrap")
            await RunAsync(["group", "backup", "prices", Path.Combine(root, "prices.backup"), "--data", data]);
        return [.. lines];
    }

    private async Task RunAsync(string[] arguments)
    {
        using var command = Start(arguments);
        var errors = await command.StandardError.ReadToEndAsync();
        await command.WaitForExitAsync();
        if (command.ExitCode != 0)
            throw new InvalidOperationException($"mosaik {string.Join(' ', arguments)}: {errors}");
    }

    private Process Start(string[] arguments) => Process.Start(
        new ProcessStartInfo("dotnet", [assembly, .. arguments]) { RedirectStandardOutput = true, RedirectStandardError = true })!; // a new process was requested
}
