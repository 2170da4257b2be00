namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Checks that the JSON schema of the hosting package matches the settings.</summary>
public sealed class SchemaCompatibilityTests
{
    [Fact]
    public void The_schema_matches_the_settings()
    {
        var (path, generated) = (Repository.PathOf("src", "Mosaik.Hosting", "ConfigurationSchema.json"), ConfigurationSchema.Generate());
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_API") == "1")
            File.WriteAllText(path, generated);
        Assert.True(generated == File.ReadAllText(path), $"{path} is stale. Run this test with MOSAIK_RECORD_API=1.");
    }
}
