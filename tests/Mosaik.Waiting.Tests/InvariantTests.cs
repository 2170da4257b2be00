namespace Mosaik.Waiting.Tests;

public sealed class InvariantTests
{
#if CHECKED
    [Fact]
    public void A_broken_invariant_names_its_rule()
    {
        var (committed, last) = (3, 2);

        var thrown = Assert.Throws<InvariantException>(() => Invariant.Holds(committed <= last));

        Assert.Contains("committed <= last", thrown.Message, StringComparison.Ordinal);
    }
#else
    [Fact]
    public void A_release_build_does_not_evaluate_the_condition()
    {
        var asked = 0;
        Invariant.Holds(++asked < 0);
        Assert.Equal(0, asked);
    }
#endif

    [Fact]
    public void A_satisfied_invariant_does_not_throw() => Invariant.Holds(2 + 2 == 4);
}
