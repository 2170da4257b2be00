using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>The former names of options read and write the same values as the current names.</summary>
public sealed class RenamedOptionTests
{
    private static readonly TimeSpan A = TimeSpan.FromSeconds(11), B = TimeSpan.FromSeconds(12), C = TimeSpan.FromSeconds(13);

    [Fact]
    public void Group_options_forward()
    {
        var options = new GroupOptions { MayFound = false, ReunionTimeout = A };
        Assert.Equal((false, A), (options.AllowBootstrap, options.RejoinTimeout));
        options = options with { AllowBootstrap = true, RejoinTimeout = B };
        Assert.Equal((true, B), (options.MayFound, options.ReunionTimeout));
    }

    [Fact]
    public void Collection_options_forward()
    {
        var options = new CollectionOptions { MayFound = false, ReunionTimeout = A };
        Assert.Equal((false, A), (options.AllowBootstrap, options.RejoinTimeout));
        options = options with { AllowBootstrap = true, RejoinTimeout = B };
        Assert.Equal((true, B), (options.MayFound, options.ReunionTimeout));
    }

    [Fact]
    public void Cache_options_forward()
    {
        var options = new CacheOptions { AnswerTimeout = A, MakeTimeout = B, ForgetWithin = C };
        Assert.Equal((A, B, C), (options.ResponseTimeout, options.FactoryTimeout, options.InvalidationSpread));
        options = options with { ResponseTimeout = B, FactoryTimeout = C, InvalidationSpread = A };
        Assert.Equal((B, C, A), (options.AnswerTimeout, options.MakeTimeout, options.ForgetWithin));
    }
}
