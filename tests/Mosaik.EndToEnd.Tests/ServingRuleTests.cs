namespace Mosaik.EndToEnd.Tests;

/// <summary>The commands that serve other nodes have the library's rules.</summary>
public sealed class ServingRuleTests
{
    private const string Network = "-n rules -l 127.0.0.1:0", Key = "--network-key a-key-that-only-tests-have";

    private static readonly Dictionary<string, string> Defaults = new() { [ToolCall.RustCompatibleVariable] = "false" };

    [Theory]
    [InlineData("bootstrap " + Network, "--network-key"), InlineData("pub -S lines " + Network, "--network-key"), InlineData("sub -S lines " + Network, "--network-key")]
    [InlineData("map watch stock --member " + Network, "--network-key"), InlineData($"map watch stock --member {Network} {Key}", "--safety")]
    [InlineData($"map watch stock --member --safety majority:3 {Network} {Key}", "--data")]
    public async Task A_serving_command_names_the_option_that_it_lacks(string command, string option)
    {
        var call = await ToolCall.RunAsync(Defaults, command.Split(' '));
        Assert.Equal(1, call.ExitCode);
        Assert.Contains($"this node needs {option}", call.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("bootstrap", "--network-key"), InlineData("map watch stock --member", "--network-key --safety --data")]
    [InlineData("map watch stock --member --safety majority:3", "--network-key --data"), InlineData("map watch stock --member --safety available", "--network-key")]
    public async Task One_error_names_all_options_that_a_command_lacks(string command, string options)
    {
        var call = await ToolCall.RunAsync(Defaults, $"{command} {Network}".Split(' '));
        Assert.Equal(options.Split(' '), ((string[])["--network-key", "--safety", "--data"]).Where(option => call.Errors.Contains(option, StringComparison.Ordinal)));
    }

    [Theory, InlineData(Key), InlineData("--rust-compatible")]
    public async Task A_serving_command_starts_with_a_key_or_for_rust_nodes(string option) =>
        Assert.Equal(0, (await ToolCall.RunAsync(Defaults, $"bootstrap {Network} {option}".Split(' '), isInterrupted: true)).ExitCode);

    [Fact]
    public async Task A_client_needs_no_key()
    {
        var call = await ToolCall.RunAsync(Defaults, $"map dump stock --wait 10ms {Network}".Split(' '));
        Assert.Contains("'stock'", call.Errors, StringComparison.Ordinal);
    }
}
