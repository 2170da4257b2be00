namespace Mosaik.EndToEnd.Tests;

/// <summary>The pipeline sample, which adds a processor and kills another while two gateways send readings.</summary>
public sealed class PipelineTests
{
    [Fact, Slow]
    public async Task The_pipeline_sample_survives_a_join_and_a_crash_and_loses_nothing()
    {
        await using var sample = ToolProcess.Sample("Pipeline", []);
        Assert.True(await sample.ExitAsync() == 0, sample.Errors + sample.Output);
        Assert.Matches(
            @"(?s)processor-4 joins.*processor-4 has [1-9].*processor-2 is killed.*Devices: processor-1 has \d+, processor-3 has \d+, processor-4 has"
            + @".*OK: None of the [1-9]\d+ readings was lost.*OK: The readings of each of the 100 devices were first handled in order",
            sample.Output);
    }
}
