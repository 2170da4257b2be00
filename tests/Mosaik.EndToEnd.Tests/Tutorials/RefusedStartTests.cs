namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>The service template's program, when it cannot start.</summary>
public sealed class RefusedStartTests
{
    [Theory, Slow]
    [InlineData("Mosaik:Key is missing", false)]
    [InlineData("FormatException", true, "--TrustedProxies", "mistyped")]
    public async Task The_service_names_the_cause_and_exits_with_78(string cause, bool hasStackTrace, params string[] arguments)
    {
        await using var shop = ToolProcess.Sample("Shop", ["--environment", "Production", "--urls", "http://127.0.0.1:0", .. arguments]);

        Assert.Equal(78, await shop.ExitAsync());
        Assert.StartsWith("The service cannot start. ", shop.Errors, StringComparison.Ordinal);
        Assert.Contains(cause, shop.Errors, StringComparison.Ordinal);
        Assert.Equal(hasStackTrace, shop.Errors.Contains("   at ", StringComparison.Ordinal));
    }
}
