namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>The samples are the programs that the manual describes.</summary>
public sealed class SampleTests
{
    [Fact, Slow]
    public async Task The_quick_start_is_the_program_of_its_page_and_streams_three_readings()
    {
        var program = await File.ReadAllTextAsync(Repository.PathOf("samples", "QuickStart", "Program.cs"));
        Assert.Contains(program, await File.ReadAllTextAsync(Repository.PathOf("docs", "start", "quick-start.md")), StringComparison.Ordinal);

        // Reach.ThisMachine finds nodes through the home directory, so a private one keeps simultaneous runs apart.
        var home = Directory.CreateTempSubdirectory();
        try
        {
            Dictionary<string, string> variables = new(StringComparer.Ordinal) { ["HOME"] = home.FullName };
            await using var display = ToolProcess.Sample(variables, "QuickStart");
            await using var sensor = ToolProcess.Sample(variables, "QuickStart", "sensor");
            Assert.True(await display.ExitAsync() == 0, display.Errors);
            Assert.True(await sensor.ExitAsync() == 0, sensor.Errors);
            Assert.Matches("(?s)Celsius = 20.*Celsius = 21.*Celsius = 22", display.Output);
        }
        finally
        {
            home.Delete(recursive: true);
        }
    }

    [Theory, InlineData("Program.cs"), InlineData("ShopDatabase.cs")]
    public void The_shop_is_the_program_of_its_tutorial(string file) => Assert.Contains(
        File.ReadAllText(Repository.PathOf("samples", "Shop", file)), File.ReadAllText(Repository.PathOf("docs", "start", "shop.md")), StringComparison.Ordinal);

    [Fact, Slow]
    public async Task Every_recipe_of_the_manual_survives_the_crash_of_each_replica()
    {
        var page = await File.ReadAllTextAsync(Repository.PathOf("docs", "guides", "recipes.md"));
        var names = page.Split("samples/Recipes/")[1..].Select(static link => link.Split('.')[0].ToLowerInvariant()).ToList();
        await using var recipes = ToolProcess.Sample("Recipes");
        Assert.True(await recipes.ExitAsync() == 0, recipes.Output + recipes.Errors);
        Assert.NotEmpty(names);
        Assert.All(names, name => Assert.Matches($@"(?m)^{name}\s+OK: ", recipes.Output));
    }

    [Fact]
    public void The_index_lists_every_sample()
    {
        var index = File.ReadAllText(Repository.PathOf("samples", "README.md"));
        Assert.All(
            Directory.GetDirectories(Repository.PathOf("samples")),
            sample => Assert.Contains($"({Path.GetFileName(sample)}/README.md)", index, StringComparison.Ordinal));
    }
}
