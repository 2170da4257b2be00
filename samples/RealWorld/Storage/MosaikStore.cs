using System.Collections.Immutable;
using Mosaik.Collections;
using Mosaik.Jobs;

namespace RealWorld;

// The rows are immutable, so requests share the decoded objects instead of parsing JSON again.
internal sealed record Article(long Author, string Slug, string Title, string Summary, string Body, ImmutableArray<string> Tags, DateTime Created, DateTime Updated);
internal sealed record Comment(long Author, string Body, DateTime Created);
internal sealed record Favorite(long User);
internal sealed record Topic(int Articles);

internal sealed class Blog : Database
{
    public Blog(DatabaseSchema schema) : base(schema)
    {
        Users = schema.Table<long, Account>("users");
        Articles = schema.Table<long, Article>("articles");
        Comments = schema.Table<(long, long), Comment>("comments");
        Favorites = schema.Table<(long, long), Favorite>("favorites");
        Follows = schema.Table<(long, long), bool>("follows");
        Tagged = schema.Table<(string, long), bool>("tagged");
        Topics = schema.Table<string, Topic>("topics");
        (UserIds, PostIds) = (schema.Sequence(Users), schema.Sequence(Articles));
        UserByName = schema.UniqueIndex(Users, u => u.Name);
        UserByEmail = schema.UniqueIndex(Users, u => u.Email, ignoreAsciiCase: true);
        ArticleBySlug = schema.UniqueIndex(Articles, a => a.Slug);
        ArticlesByAuthor = schema.Index(Articles, a => a.Author);
        FavoritesByUser = schema.Index(Favorites, f => f.User);
        TopicsBySize = schema.Index(Topics, t => t.Articles);
    }

    public Table<long, Account> Users { get; }
    public Table<long, Article> Articles { get; }
    public Table<(long Article, long Id), Comment> Comments { get; }
    public Table<(long Article, long User), Favorite> Favorites { get; }
    public Table<(long User, long Author), bool> Follows { get; }
    public Table<(string Tag, long Article), bool> Tagged { get; }
    public Table<string, Topic> Topics { get; }
    public TableSequence UserIds { get; }
    public TableSequence PostIds { get; } // numbers articles and comments, so their keys are in the order of their creation
    public UniqueIndex<string, long, Account> UserByName { get; }
    public UniqueIndex<string, long, Account> UserByEmail { get; }
    public UniqueIndex<string, long, Article> ArticleBySlug { get; }
    public TableIndex<long, long, Article> ArticlesByAuthor { get; }
    public TableIndex<long, (long Article, long User), Favorite> FavoritesByUser { get; }
    public TableIndex<int, string, Topic> TopicsBySize { get; }
}

/// <summary>Each write is one transaction. Each read uses one current snapshot, so it sees the acknowledged writes of every replica.</summary>
internal sealed class MosaikStore(Blog db, WorkQueue<Mail> mail, TimeProvider time) : IStore
{
    public Task<Account> RegisterAsync(string name, string email, string hash) => WriteAsync(t => Save(t, new(t.Next(db.UserIds), name, email, hash, null, null)));

    public async Task<Account?> FindByEmailAsync(string email) => (await db.UserByEmail.GetAsync(email))?.Value;

    public Task<Account> GetUserAsync(long id) => ReadAsync(r => GetUser(r, id));

    public Task<Account> UpdateUserAsync(long id, UserInput input, string? hash) => WriteAsync(t => t.TryGetValue(db.Users, id, out var u)
        ? Save(t, new(id, input.Username ?? u.Name, input.Email ?? u.Email, hash ?? u.Hash, input.Bio ?? u.Bio, input.Image ?? u.Image))
        : throw ApiException.Missing("user"));

    public Task<Profile> GetProfileAsync(long me, string name) => ReadAsync(r => ToProfile(r, me, GetUser(r, name)));

    public Task FollowAsync(long me, string name, bool on) => WriteAsync(t => Put(t, db.Follows, (GetUser(t, me).Id, GetUser(t, name).Id), true, on));

    // One filter is a range, which is counted and paged without a scan. Further filters scan the articles or favorites of one user.
    public Task<Page> ListAsync(long me, string? tag, string? author, string? favorited, int offset, int limit) => ReadAsync(r =>
    {
        return favorited is not null ? PageOf(r.Matching(db.FavoritesByUser, IdOf(favorited)), key => key.Article, scans: (author ?? tag) is not null)
            : author is not null ? PageOf(r.Matching(db.ArticlesByAuthor, IdOf(author)), id => id, scans: tag is not null)
            : tag is not null ? PageOf(r.StartingWith(db.Tagged, tag), key => key.Article) : PageOf(r.Of(db.Articles), id => id);

        long IdOf(string name) => r.Find(db.UserByName, name)?.Key ?? 0;

        bool Matches(Article a) => (author is null || a.Author == IdOf(author)) && (tag is null || a.Tags.Contains(tag));

        Page PageOf<TKey, TValue>(IEnumerable<TableRow<TKey, TValue>> rows, Func<TKey, long> article, bool scans = false) where TKey : notnull
        {
            rows = scans ? rows.Where(row => Matches(GetArticle(r, article(row.Key)).Value)).ToList() : rows;
            return new([.. rows.Reverse().Skip(offset).Take(limit).Select(row => ToView(r, me, GetArticle(r, article(row.Key))))], rows.Count());
        }
    });

    public Task<Page> FeedAsync(long me, int offset, int limit) => ReadAsync(r =>
    {
        var authors = r.StartingWith(db.Follows, me).Select(follow => r.Matching(db.ArticlesByAuthor, follow.Key.Author)).ToList();
        var newest = authors.SelectMany(rows => rows.Reverse().Take(offset + limit)).OrderByDescending(row => row.Key);
        return new Page([.. newest.Skip(offset).Take(limit).Select(row => ToView(r, me, row))], authors.Sum(rows => rows.Count));
    });

    public Task<ArticleView> GetArticleAsync(long me, string slug) => ReadAsync(r => ToView(r, me, GetArticle(r, slug), withBody: true));

    public Task<string> CreateArticleAsync(long me, Draft input) => WriteAsync(t =>
    {
        var (id, now) = (t.Next(db.PostIds), time.GetUtcNow().UtcDateTime);
        SetTags(t, id, input.TagList, on: true);
        return Save(t, id, new(GetUser(t, me).Id, "", input.Title, input.Description, input.Body, [.. input.TagList], now, now));
    });

    public Task<string> UpdateArticleAsync(long me, string slug, ArticleInput input) => WriteAsync(t =>
    {
        var ((id, a), now) = (GetOwnArticle(t, me, slug), time.GetUtcNow().UtcDateTime);
        return Save(t, id, a with { Title = input.Title ?? a.Title, Summary = input.Description ?? a.Summary, Body = input.Body ?? a.Body, Updated = now });
    });

    public async Task DeleteArticleAsync(long me, string slug) => await db.TransactAsync(t =>
    {
        var (id, article) = GetOwnArticle(t, me, slug);
        SetTags(t, id, article.Tags, on: false);
        t.RemoveStartingWith(db.Comments, id); // one write, however many rows the range has
        t.RemoveStartingWith(db.Favorites, id);
        t.Remove(db.Articles, id);
    });

    public Task FavoriteAsync(long me, string slug, bool on) => WriteAsync(t => Put(t, db.Favorites, (GetArticle(t, slug).Key, GetUser(t, me).Id), new(me), on));

    public Task<CommentView> CommentAsync(long me, string slug, string body) => WriteAsync(t =>
    {
        var (article, id) = (GetArticle(t, slug), t.Next(db.PostIds));
        t.Enqueue(mail, new Mail(GetUser(t, article.Value.Author).Email, $"New comment on {slug}")); // only if the comment is committed
        return ToView(t, me, id, Put(t, db.Comments, (article.Key, id), new(me, body, time.GetUtcNow().UtcDateTime)));
    });

    public Task<List<CommentView>> GetCommentsAsync(long me, string slug) =>
        ReadAsync(r => r.StartingWith(db.Comments, GetArticle(r, slug).Key).Select(row => ToView(r, me, row.Key.Id, row.Value)).ToList());

    public async Task DeleteCommentAsync(long me, string slug, long id) => await db.TransactAsync(t =>
    {
        var (key, comment) = t.Find(db.Comments, (GetArticle(t, slug).Key, id)) ?? throw ApiException.Missing("comment");
        t.Remove(db.Comments, comment.Author == me ? key : throw ApiException.Forbidden("comment"));
    });

    public Task<List<string>> GetTagsAsync() => ReadAsync(r => r.Of(db.TopicsBySize).Reverse().Take(20).Select(row => row.Key).ToList());

    private async Task<T> ReadAsync<T>(Func<IDatabaseReader, T> read) => read(await db.GetSnapshotAsync());

    private async Task<T> WriteAsync<T>(Func<DatabaseTransaction, T> write)
    {
        try { return await db.TransactAsync(write); }
        catch (DuplicateKeyException e) { throw ApiException.Taken(e.IndexName.ToLowerInvariant()); }
    }

    private Account Save(DatabaseTransaction t, Account user) => Put(t, db.Users, user.Id, user);
    private string Save(DatabaseTransaction t, long id, Article a) => Put(t, db.Articles, id, a with { Slug = $"{Slug.Of(a.Title)}-{id}" }).Slug;

    // An index has one entry per row, so a list of tags needs a table of its own.
    private void SetTags(DatabaseTransaction t, long article, IEnumerable<string> tags, bool on)
    {
        foreach (var tag in tags)
        {
            var count = (t.Find(db.Topics, tag)?.Value.Articles ?? 0) + (on ? 1 : -1);
            Put(t, db.Topics, tag, new(count), exists: count > 0);
            Put(t, db.Tagged, (tag, article), true, exists: on);
        }
    }

    private static TValue Put<TKey, TValue>(DatabaseTransaction t, Table<TKey, TValue> table, TKey key, TValue value, bool exists = true) where TKey : notnull
    {
        if (exists) t.Set(table, key, value); else t.Remove(table, key);
        return value;
    }

    // These reads serve transactions and snapshots alike.
    private Account GetUser(IDatabaseReader r, long id) => r.Find(db.Users, id)?.Value ?? throw ApiException.Missing("user");
    private Account GetUser(IDatabaseReader r, string name) => r.Find(db.UserByName, name)?.Value ?? throw ApiException.Missing("user");
    private TableRow<long, Article> GetArticle(IDatabaseReader r, long id) => r.Find(db.Articles, id) ?? throw ApiException.Missing("article");
    private TableRow<long, Article> GetArticle(IDatabaseReader r, string slug) => r.Find(db.ArticleBySlug, slug) ?? throw ApiException.Missing("article");

    private TableRow<long, Article> GetOwnArticle(IDatabaseReader r, long me, string slug) =>
        GetArticle(r, slug) is var row && row.Value.Author == me ? row : throw ApiException.Forbidden("article");

    private Profile ToProfile(IDatabaseReader r, long me, Account u) => new(u.Name, u.Bio, u.Image, r.ContainsKey(db.Follows, (me, u.Id)));

    private CommentView ToView(IDatabaseReader r, long me, long id, Comment c) => new(id, c.Created, c.Created, c.Body, ToProfile(r, me, GetUser(r, c.Author)));

    private ArticleView ToView(IDatabaseReader r, long me, TableRow<long, Article> a, bool withBody = false) => new(
        a.Value.Slug, a.Value.Title, a.Value.Summary, withBody ? a.Value.Body : null, a.Value.Tags, a.Value.Created, a.Value.Updated,
        r.ContainsKey(db.Favorites, (a.Key, me)), r.StartingWith(db.Favorites, a.Key).Count, ToProfile(r, me, GetUser(r, a.Value.Author)));
}
