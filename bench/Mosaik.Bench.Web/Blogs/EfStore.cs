using Microsoft.EntityFrameworkCore;
using RealWorld;

namespace Mosaik.Bench.Web.Blogs;

/// <summary>The operations of RealWorld that benchmark P2 calls, in EF Core. Reads are projections without change tracking.</summary>
internal sealed class EfStore(BlogContext db) : IStore
{
    public async Task<Account> RegisterAsync(string name, string email, string hash) =>
        new((await InsertAsync(new UserRow(0, name, email, hash))).Id, name, email, hash, null, null);

    public Task<Profile> GetProfileAsync(long me, string name) => db.Users.Where(user => user.Name == name)
        .Select(user => new Profile(user.Name, user.Bio, user.Image, db.Follows.Any(follow => follow.UserId == me && follow.AuthorId == user.Id))).FirstAsync();

    public Task FollowAsync(long me, string name, bool on) => on
        ? db.Database.ExecuteSqlAsync($"""insert into "Follows" ("UserId", "AuthorId") select {me}, "Id" from "Users" where "Name" = {name} on conflict do nothing""")
        : throw Unused();

    public Task FavoriteAsync(long me, string slug, bool on) => on
        ? db.Database.ExecuteSqlAsync($"""insert into "Favorites" ("UserId", "ArticleId") select {me}, "Id" from "Articles" where "Slug" = {slug} on conflict do nothing""")
        : throw Unused();

    public Task<Page> ListAsync(long me, string? tag, string? author, string? favorited, int offset, int limit)
    {
        var articles = favorited is null ? db.Articles.AsQueryable() : throw Unused();
        if (tag is not null)
            articles = articles.Where(article => article.Tags.Contains(tag));
        if (author is not null)
            articles = articles.Where(article => article.Author.Name == author);
        return GetPageAsync(articles, me, offset, limit);
    }

    public Task<Page> FeedAsync(long me, int offset, int limit) =>
        GetPageAsync(db.Articles.Where(article => db.Follows.Any(follow => follow.UserId == me && follow.AuthorId == article.AuthorId)), me, offset, limit);

    public Task<ArticleView> GetArticleAsync(long me, string slug) => ToViews(db.Articles.Where(article => article.Slug == slug), me, withBody: true).FirstAsync();

    public async Task<string> CreateArticleAsync(long me, Draft input) =>
        (await InsertAsync(new ArticleRow(0, me, Slug.Of(input.Title), input.Title, input.Description, input.Body, input.TagList, DateTime.UtcNow))).Slug;

    public async Task<CommentView> CommentAsync(long me, string slug, string body)
    {
        var (article, author) = await db.Users.Where(user => user.Id == me)
            .Select(user => Tuple.Create(db.Articles.First(article => article.Slug == slug).Id, new Profile(user.Name, user.Bio, user.Image, false))).FirstAsync();
        var comment = await InsertAsync(new CommentRow(0, article, me, body, DateTime.UtcNow));
        return new(comment.Id, comment.Created, comment.Created, body, author);
    }

    public Task<List<CommentView>> GetCommentsAsync(long me, string slug) => db.Comments.Where(c => c.Article.Slug == slug).Select(c => new CommentView(
        c.Id, c.Created, c.Created, c.Body,
        new Profile(c.Author.Name, c.Author.Bio, c.Author.Image, db.Follows.Any(follow => follow.UserId == me && follow.AuthorId == c.AuthorId)))).ToListAsync();

    public Task<Account?> FindByEmailAsync(string email) =>
        db.Users.Where(user => user.Email == email).Select(user => new Account(user.Id, user.Name, user.Email, user.Hash, user.Bio, user.Image)).FirstOrDefaultAsync();

    public Task<Account> GetUserAsync(long id) => throw Unused();

    public Task<Account> UpdateUserAsync(long id, UserInput input, string? hash) => throw Unused();

    public Task<string> UpdateArticleAsync(long me, string slug, ArticleInput input) => throw Unused();

    public Task DeleteArticleAsync(long me, string slug) => throw Unused();

    public Task DeleteCommentAsync(long me, string slug, long id) => throw Unused();

    public Task<List<string>> GetTagsAsync() => throw Unused();

    private static NotSupportedException Unused() => new("The benchmark does not make this request.");

    private async Task<T> InsertAsync<T>(T row)
        where T : class
    {
        await db.AddAsync(row);
        await db.SaveChangesAsync();
        return row;
    }

    private async Task<Page> GetPageAsync(IQueryable<ArticleRow> articles, long me, int offset, int limit) =>
        new(await ToViews(articles.OrderByDescending(article => article.Id).Skip(offset).Take(limit), me, withBody: false).ToListAsync(), await articles.CountAsync());

    private IQueryable<ArticleView> ToViews(IQueryable<ArticleRow> articles, long me, bool withBody) => articles.Select(a => new ArticleView(
        a.Slug, a.Title, a.Description, withBody ? a.Body : null, a.Tags, a.Created, a.Created,
        db.Favorites.Any(favorite => favorite.ArticleId == a.Id && favorite.UserId == me), db.Favorites.Count(favorite => favorite.ArticleId == a.Id),
        new Profile(a.Author.Name, a.Author.Bio, a.Author.Image, db.Follows.Any(follow => follow.UserId == me && follow.AuthorId == a.AuthorId))));
}
