using System.Text;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Secrets and other options are read from variables and files, in the encodings that editors, shells and containers produce.</summary>
public sealed class SecretTests : IDisposable
{
    private const string Secret = "sésame, ouvre-toi";

    private static readonly string Id = SecretKey.FromText(Secret).PeerId.ToString();

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("utf-8", ""), InlineData("utf-8", "\n"), InlineData("utf-8", " \r\n\r\n"), InlineData("utf-16", "\r\n"), InlineData("utf-16BE", "\r")]
    public async Task A_secret_file_gives_the_same_identity_in_every_supported_encoding(string encoding, string end)
    {
        await File.WriteAllTextAsync(_file, Secret + end, Encoding.GetEncoding(encoding)); // with a byte order mark
        Assert.Equal(Id, (await ToolCall.RunAsync("id", "--secret-file", _file)).Output.Trim());
        Assert.Equal(Id, (await ToolCall.RunAsync(new() { ["MOSAIK_SECRET_FILE"] = _file }, ["id"])).Output.Trim());
    }

    [Theory]
    [InlineData("latin1", Secret, "not UTF-8 text")]
    [InlineData("utf-16", Secret, "not UTF-8 text"), InlineData("utf-16", "ouvre-toi", "not UTF-8 text")]
    [InlineData("latin1", "\u00EF\u00BB\u00BF" + Secret, "not UTF-8 text")] // after the byte order mark of UTF-8
    [InlineData("utf-8", "id: somebody\nsecret: " + Secret, "must contain a single line")]
    [InlineData("utf-8", "\"" + Secret + "\"\n", "quotation marks")]
    [InlineData("utf-8", "\n", "empty")]
    public async Task A_malformed_secret_file_is_rejected_without_revealing_its_content(string encoding, string text, string reason)
    {
        await File.WriteAllBytesAsync(_file, Encoding.GetEncoding(encoding).GetBytes(text));
        var tool = await ToolCall.RunAsync("id", "--secret-file", _file);
        Assert.Equal(2, tool.ExitCode);
        Assert.Contains(reason, tool.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("ouvre", tool.Errors, StringComparison.Ordinal);
    }

    [Theory, Slow]
    [InlineData(Secret, true), InlineData("", false)]
    public async Task Inspecting_a_network_with_a_key_requires_that_key(string key, bool isRight)
    {
        var name = NetworkId.Random();
        await using var member = await ProtocolNode.StartAsync(name, new() { BindAddresses = [new(System.Net.IPAddress.Loopback, 0)], Key = Secret });
        string[] command = ["peers", "-n", $"{name}", "-l", "127.0.0.1:0", "-p", $"dns:{member.Local.Address.EndPoints.Single()}", "--json"];
        await using var tool = ToolProcess.Mosaik(new Dictionary<string, string> { ["MOSAIK_KEY"] = key }, [.. command, "--wait", isRight ? "60s" : "1s"]);
        Assert.Equal((isRight ? 0 : 1, isRight), (await tool.ExitAsync(), tool.Output.Contains($"{member.Local.Id}", StringComparison.Ordinal)));
        Assert.DoesNotContain("ouvre", tool.Output + tool.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("MOSAIK_SECRET", "sub -n n -S s")]
    [InlineData("MOSAIK_SECRET", "map watch map -n map")]
    [InlineData("MOSAIK_SECRET", "bootstrap -n n")]
    [InlineData("MOSAIK_BOOTSTRAP_SECRET", "bootstrap -n n")]
    public async Task A_variable_gives_a_node_its_identity(string variable, string command)
    {
        var variables = new Dictionary<string, string> { ["MOSAIK_SECRET"] = "weaker", [variable] = Secret + "\r" };
        var tool = await ToolCall.RunAsync(variables, [.. command.Split(' '), "-l", "127.0.0.1:0"], isInterrupted: true);
        Assert.Equal(0, tool.ExitCode);
        Assert.StartsWith(Id + "@", tool.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("MOSAIK_SECRET", "peers -n n")]
    [InlineData("MOSAIK_RELAY_TOKEN", "dht -n n --dht 127.0.0.1:1")]
    [InlineData("MOSAIK_RELAY_TOKEN", "bench streams")]
    [InlineData("MOSAIK_RELAY_TOKEN", "relay")]
    [InlineData("MOSAIK_COLLECTION_SECRET", "set dump set -n n")]
    public async Task An_invalid_variable_is_reported_without_its_value(string variable, string command)
    {
        var tool = await ToolCall.RunAsync(new() { [variable] = "\"s3cret\"" }, command.Split(' '));
        Assert.Equal(2, tool.ExitCode);
        Assert.Contains($": {variable} is invalid: --", tool.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", tool.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--help"), InlineData("a=b:c"), InlineData("@file")]
    public async Task A_variable_is_not_parsed_as_command_line_syntax(string secret) => Assert.Equal(
        SecretKey.FromText(secret).PeerId.ToString(), (await ToolCall.RunAsync(new() { ["MOSAIK_SECRET"] = secret }, ["id"])).Output.Trim());

    [Fact]
    public async Task The_secret_option_overrides_the_secret_file_variable() => Assert.Equal(
        Id, (await ToolCall.RunAsync(new() { ["MOSAIK_SECRET_FILE"] = "no-such-file" }, ["id", "--secret", Secret])).Output.Trim());

    [Theory]
    [InlineData("PEER", "somebody", 2), InlineData("PORT", "4433", 2)]
    [InlineData("PORT", "udp://10.0.0.1:4433", 0), InlineData("1_SERVICE_HOST", "10.0.0.1", 0), InlineData("PORT_4433_UDP_ADDR", "10.0.0.1", 0)]
    public async Task A_bootstrap_node_rejects_unknown_variables_except_those_of_Kubernetes(string name, string value, int exitCode)
    {
        var variables = new Dictionary<string, string> { ["MOSAIK_BOOTSTRAP_" + name] = value, ["MOSAIK_BOOTSTRAP_LISTEN"] = "127.0.0.1:0, \r" };
        Assert.Equal(exitCode, (await ToolCall.RunAsync(variables, ["bootstrap"], isInterrupted: true)).ExitCode);
    }

    [Fact]
    public async Task A_name_is_turned_into_the_id_that_logs_show() =>
        Assert.Equal(StreamId.From("prices").ToString(), (await ToolCall.RunAsync("id", "--name", "prices\r")).Output.Trim());
}
